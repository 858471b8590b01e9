// Decides which of a leader's writes share a log entry. The writes of an entry have no key in
// common, so a replica can read for all of them before it applies the first.
#pragma once

#include <cstddef>

#include "raft/core/types.h"
#include "server/group/replica/touched_keys.h"

namespace kvd::shard {

class EntryBatcher {
 public:
  // Whether the command may share an entry.
  static bool Accepts(const Command& command);

  // The place of such a command, whose encoding has `bytes`. `open_bytes` is the size of the entry
  // that it could join, or 0.
  raft::Batching Place(const Command& command, size_t bytes, size_t open_bytes) const;
  // The log has accepted the command at that place.
  void Add(const Command& command, raft::Batching batching);

 private:
  // Of the open entry.
  TouchedKeys keys_;
  size_t reads_ = 0;
};

}  // namespace kvd::shard
