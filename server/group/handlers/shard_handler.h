// The controller's steps that split, merge and move shards, and the export of a moving shard.
#pragma once

#include "server/group/handlers/expiry_handler.h"
#include "server/group/handlers/output_handler.h"
#include "server/group/maintenance/shard_export.h"

namespace kvd::shard {

class ShardHandler final : public CommandHandler {
 public:
  ShardHandler(ReplicaState* replica, TransactionHandler* transactions, OutputHandler* outputs,
               const ExpiryHandler* expiry)
      : replica_(*replica), transactions_(transactions), outputs_(outputs), expiry_(expiry) {}

  // Of kShard and kFence.
  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;

  // A part of the history of a shard that is moving away. UNAVAILABLE if this replica has not
  // applied that part or the start of the move; OUT_OF_RANGE if `after` is below the safe point.
  absl::StatusOr<ExportedRows> Export(const ExportRequest& request) const;

 private:
  absl::Status ExecuteStep(const Command& command, Timestamp timestamp, CommandResult* result,
                           storage::WriteBatch& batch);
  absl::Status CheckRows(const ShardStep& step) const;
  absl::Status CheckLeaves(const ShardStep& step, Timestamp now);
  void TakeRows(const ShardStep& step, uint64_t expiring_ms, storage::WriteBatch& batch);

  ReplicaState& replica_;
  TransactionHandler* const transactions_;
  OutputHandler* const outputs_;
  const ExpiryHandler* const expiry_;
};

}  // namespace kvd::shard
