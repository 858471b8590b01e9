// Writes and range deletes.
#pragma once

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class WriteHandler final : public CommandHandler {
 public:
  explicit WriteHandler(ReplicaState* replica) : replica_(*replica) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;
  bool Reads(const Command& command) const override;
  bool CanRehearse() const override { return true; }

 private:
  ReplicaState& replica_;
};

}  // namespace kvd::shard
