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
  // Whether Export would look up only a few keys.
  bool IsSmallExport(const ExportRequest& request) const;
  // As Export, but by a sequential scan. The function reads the present
  // state on any thread, and waits for the disk. Its result is valid if DataGroup::state_version
  // has not changed meanwhile; pass an error to DataGroup::Unreadable.
  using ExportJob = std::function<absl::StatusOr<ExportedRows>()>;
  absl::StatusOr<ExportJob> PrepareExport(const ExportRequest& request) const;

 private:
  // Checks the request, and sets its `upto` and `expiring_ms`.
  absl::StatusOr<ExportRequest> ResolveExport(ExportRequest request) const;
  bool ExportsNothing(const ExportRequest& request) const;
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
