// The addresses of a cluster's stores, and the choice of the next one after a failure. Calls,
// sessions and watches all use it. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::client {

class StoreRotation {
 public:
  explicit StoreRotation(std::vector<std::string> configured)
      : addresses_(std::move(configured)), configured_(addresses_.size()) {
    KVD_CHECK(!addresses_.empty());
  }

  // The configured addresses come first.
  const std::vector<std::string>& addresses() const { return addresses_; }
  const std::string& current() const { return addresses_[turn_ % addresses_.size()]; }
  void set_turn(size_t turn) { turn_ = turn; }

  void Add(const std::string& address) {
    if (std::ranges::count(addresses_, address) == 0) addresses_.push_back(address);
  }
  // The configured addresses stay, because they may be names that lead to any store.
  void ForgetDiscovered() { addresses_.resize(configured_); }
  void Avoid(const std::string& address, MonotonicTime until) { avoided_until_[address] = until; }

  // Moves to the next store that is not avoided, or else to the next one. `turn` is a position of
  // the caller's own, instead of the current one.
  const std::string& Advance(MonotonicTime now = kLongAgo) { return Advance(now, &turn_); }
  const std::string& Advance(MonotonicTime now, size_t* turn) {
    std::erase_if(avoided_until_, [now](const auto& entry) { return entry.second <= now; });
    for (size_t step = 0; step <= addresses_.size(); ++step) {
      *turn = (*turn + 1) % addresses_.size();
      if (!avoided_until_.contains(addresses_[*turn])) break;
    }
    return addresses_[*turn];
  }

 private:
  std::vector<std::string> addresses_;
  size_t configured_;
  size_t turn_ = 0;
  std::map<std::string, MonotonicTime> avoided_until_;
};

}  // namespace kvd::client
