// Starts a verification, in which every replica hashes its state at the same log index.
#pragma once

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class VerifyHandler final : public CommandHandler {
 public:
  explicit VerifyHandler(const ReplicaState* replica) : replica_(*replica) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;
  // All earlier entries must be in the engine. This one changes only the clock.
  bool Reads(const Command&) const override { return true; }

 private:
  const ReplicaState& replica_;
};

}  // namespace kvd::shard
