// Applies the role of the cluster to a group, and writes the versions that a standby copies.
#pragma once

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class StandbyHandler final : public CommandHandler {
 public:
  explicit StandbyHandler(ReplicaState* replica) : replica_(*replica) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;

  // Whether the role must wait until this replica has purged its hidden versions: it hides others,
  // or admits versions with the hidden timestamps.
  bool AwaitsPurge(const ClusterRole& role) const;
  // The same for the next entry. The purge resumes the applier.
  bool Delays(const Command& command);

 private:
  void Adopt(const ClusterRole& role, const EntryContext& entry);
  void Hide(const TimeInterval& interval, storage::WriteBatch& batch);
  void BeginPurge(storage::WriteBatch& batch);
  void UpdateKeyspace(const ClusterRole& before, const EntryContext& entry);
  absl::Status CheckData(const StandbyStep& step, Timestamp now) const;
  void WriteData(const Command& command, const EntryContext& entry);

  ReplicaState& replica_;
};

}  // namespace kvd::shard
