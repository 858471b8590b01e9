// The writes that later undos have reverted. An undo of an earlier change ignores them, so that
// changes can be undone one after the other, newest first.
//
// The source is the list of operations: an undo records its interval in its description.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "proto/types/key_range.h"

namespace kvd::history {

inline constexpr const char* kUndoKind = "undo";

// The description of the bulk change that reverts the writes in (to, until]; until 0: all.
std::string DescribeUndo(uint64_t to, uint64_t until);

class RevertedWrites {
 public:
  // Reads the undos that reverted only writes after the timestamp. Finds none for a user who may
  // not list operations.
  static absl::StatusOr<RevertedWrites> After(uint64_t timestamp, client::AnyStore* stores);

  // Whether an undo that is still in effect has reverted or written this version of the key.
  bool Contains(std::string_view key, uint64_t version) const;
  bool empty() const { return undos_.empty(); }

 private:
  struct CommittedUndo {
    bool Reverts(uint64_t version) const { return version > to && version <= until; }

    std::vector<KeyRange> ranges;
    uint64_t to = 0;
    uint64_t until = 0;
    uint64_t committed = 0;
  };

  std::vector<CommittedUndo> undos_;  // newest first
};

}  // namespace kvd::history
