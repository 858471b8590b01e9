// The commands of the group's record machine, whose records are stored as versions.
#pragma once

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class MachineHandler final : public CommandHandler {
 public:
  explicit MachineHandler(ReplicaState* replica) : replica_(*replica) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;

  // Loads the machine, if the group has one, from `view`.
  absl::Status Load(const storage::View& view) const;

 private:
  ReplicaState& replica_;
};

}  // namespace kvd::shard
