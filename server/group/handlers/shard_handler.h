// The controller's steps that split, merge and move shards, and the export of a moving shard.
#pragma once

#include "server/group/handlers/expiry_handler.h"
#include "server/group/handlers/import_buffer.h"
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
  bool Reads(const Command& command) const override {
    return command.kind == CommandKind::kShard && command.step->kind == StepKind::kBeginImport;
  }
  ImportBuffer& imports() { return imports_; }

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
  absl::Status ExecuteStep(const Command& command, const EntryContext& entry, bool range_is_empty,
                           CommandResult* result);
  absl::StatusOr<bool> IsEmpty(const KeyRange& range) const;
  absl::Status CheckRows(const ShardStep& step) const;
  absl::Status CheckLeaves(const ShardStep& step, Timestamp now);
  void TakeRows(const ShardStep& step, uint64_t expiring_ms, storage::WriteBatch& batch);

  ReplicaState& replica_;
  TransactionHandler* const transactions_;
  OutputHandler* const outputs_;
  const ExpiryHandler* const expiry_;
  ImportBuffer imports_{&replica_};
};

}  // namespace kvd::shard
