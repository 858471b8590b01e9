// Deletes a key range in one bulk change.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "client/kvctl/common/context.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

struct DeletedRange {
  std::optional<uint64_t> keys;  // nothing: not counted
  uint64_t committed = 0;        // the timestamp of the bulk change; 0: there was none
  std::chrono::seconds undo_window{0};
  bool single_change = false;  // no ordinary deletes have followed the commit
};

// The part in etcd's keyspace is deleted afterwards, in steps. Returns nothing, and changes
// nothing, if the caller has to use ordinary writes: the cluster or the range takes no bulk change,
// the disk is full, or the user may not read the keys that are to be counted. Throws a Failure.
std::optional<DeletedRange> DeleteAtomically(Context& context, const KeyRange& range, bool count);

}  // namespace kvd::kvctl
