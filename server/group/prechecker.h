// Evaluates the conditions of a write on the leader, before the write is logged, so that no replica
// has to read their keys when it applies the entry.
//
// An entry is applied only after the same entries that precede it in the log of its leader. A key
// that none of the unapplied ones writes therefore has its present version then.
#pragma once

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
  struct Writes {
    TouchedKeys keys;
    Index last;  // the entry of the newest one; 0: there is none
  };

  // The index of the log's last entry, even if that is still open.
  Index LastIndex() const;
  // Returns whether `older_` and `newer_` have all keys that unapplied entries write.
  bool KnowsUnapplied();

  ReplicaState& replica_;
  Term term_;
  // The last entry that may write keys which it does not name, or was not proposed here.
  Index unknown_upto_;
  // Two sets, so that one can be cleared while later writes are unapplied.
  Writes older_;
  Writes newer_;
};

}  // namespace kvd::shard
