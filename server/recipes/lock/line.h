// The known places in the line of one lock, by number. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "kvd/v1/kv.pb.h"

namespace kvd::served {

class Line {
 public:
  struct Place {
    uint64_t version = 0;
    std::string value;  // its kind, and then its owner

    std::string owner() const { return value.empty() ? "" : value.substr(1); }
  };

  // Does nothing if the place was deleted since the last ForgetDeleted: the result of a read can
  // arrive after the news of a later deletion.
  void Add(uint64_t number, Place place);
  void NoteWritten(uint64_t number, Place place);
  void NoteDeleted(uint64_t number, bool remember);
  void ForgetDeleted() { deleted_.clear(); }
  void Clear();

  const Place* Find(uint64_t number) const;
  // 0 if the line is empty.
  uint64_t first() const { return places_.empty() ? 0 : places_.begin()->first; }
  uint64_t last() const { return places_.empty() ? 0 : places_.rbegin()->first; }
  // The places that together keep the request, at this number, from acquiring the lock.
  std::vector<uint64_t> Blockers(const v1::AcquireRequest& request, uint64_t number) const;

 private:
  std::map<uint64_t, Place> places_;
  std::set<uint64_t> exclusive_;
  std::set<uint64_t> deleted_;
};

}  // namespace kvd::served
