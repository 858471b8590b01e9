// Discards old history: the leader raises the safe point, and every replica sweeps dead keys.
#pragma once

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class GarbageCollector final : public CommandHandler {
 public:
  explicit GarbageCollector(ReplicaState* replica) : replica_(*replica) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;
  // Raises the safe point.
  std::optional<Command> NextTask(Timestamp now) override;

  // Removes some dead keys.
  void Sweep();
  // The safe point rises no higher: the controller knows of readers there. Initially unlimited.
  void SetGranted(Timestamp at) { granted_ = at; }
  Timestamp granted() const { return granted_; }
  // Sets how long history is kept; zero restores the group's option.
  void SetRetention(Duration retention);
  // The safe point that a leader wants beyond the granted one; 0: none.
  Timestamp wanted_safe_point() const {
    return replica_.ready() ? wanted_safe_point_ : Timestamp();
  }
  // Dead keys removed since the start.
  uint64_t swept() const { return swept_; }

 private:
  void SweepStep();

  ReplicaState& replica_;
  Timestamp granted_ = kTimestampMax;
  Timestamp wanted_safe_point_;
  MonotonicTime next_sweep_ = kLongAgo;
  LookUp sweep_look_up_{256 << 10};
  uint64_t swept_ = 0;
};

}  // namespace kvd::shard
