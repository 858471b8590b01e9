// Evaluates the conditions of a write on the leader, before the write is logged, so that no replica
// has to read their keys when it applies the entry.
//
// An entry is applied only after the same entries that precede it in the log of its leader. A key
// that none of the unapplied ones writes therefore has its present version then.
#pragma once

#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class Prechecker {
 public:
  explicit Prechecker(ReplicaState* replica) : replica_(*replica) {}

  // Marks the conditions that will hold and the deletes whose key will exist, if this write is the
  // next command in the log. Keys that may change until then, or are not in memory, stay unmarked.
  // Requires: the write has its timestamp, and no range condition.
  void Mark(Command* write);
  // Call it for every command that the log has accepted.
  void NoteProposed(const Command& command);

 private:
  // The index of the log's last entry, even if that is still open.
  Index LastIndex() const;
  bool HasUnappliedWrite(std::string_view key) const;

  ReplicaState& replica_;
  Term term_;  // of the last call of Mark. No proposal is recorded before the first one
  // The last entry that may write keys which it does not name, or that was not recorded.
  Index unknown_upto_;
  Index ordered_upto_;  // the last entry with an ordered put
  // The last entry that writes a key, by the key's checksum. Applied ones are removed in bulk.
  absl::flat_hash_map<uint32_t, Index> writers_;
  size_t prune_at_ = 0;  // the size of `writers_` at which that happens
};

}  // namespace kvd::shard
