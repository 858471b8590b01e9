// The steps by which a job's output becomes part of the data.
#pragma once

#include "server/group/handlers/transaction_handler.h"

namespace kvd::shard {

class OutputHandler final : public CommandHandler {
 public:
  OutputHandler(ReplicaState* replica, TransactionHandler* transactions)
      : replica_(*replica), transactions_(transactions) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;
  bool Reads(const Command& command) const override;
  // Finishes publishing an output whose job the controller has lost.
  std::optional<Command> NextTask(Timestamp now) override;

  // Stores the effect of a change to the table of outputs.
  void Store(const OutputEffect& effect, storage::WriteBatch& batch);

 private:
  ReplicaState& replica_;
  TransactionHandler* const transactions_;
  LookUp resolve_look_up_;
};

}  // namespace kvd::shard
