// Runs one restore on the controller's leader, as the client of its bulk change. Every request is
// idempotent, so a new leader can continue from any logged state. Lives on the store's loop.
#pragma once

#include <optional>

#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/bulk/ask_bulk.h"
#include "server/controller/restore/part_loader.h"

namespace kvd::node {

class RestoreDriver {
 public:
  // `context` outlives it.
  RestoreDriver(const RestoreContext* context, RestoreRecord record)
      : context_(*context), record_(std::move(record)) {}
  RestoreDriver(const RestoreDriver&) = delete;
  RestoreDriver& operator=(const RestoreDriver&) = delete;

  // Several times a second, once the restore is logged.
  void Tick();
  // The client is still waiting.
  void Touch() { touched_at_ = context_.loop->Now(); }
  // Cancels the change, unless it commits first.
  void Fail(const absl::Status& cause);

  const RestoreRecord& record() const { return record_; }
  // The cause of a current delay.
  absl::Status problem() const { return problem_.ok() && loader_ ? loader_->problem() : problem_; }

 private:
  bool loads() const { return !record_.parts().empty() && record_.committed() == 0; }
  internal::v1::BulkRequest NextBulkRequest() const;
  void OnChange(const absl::StatusOr<internal::v1::BulkResponse>& response);
  void RunStep();
  void OnStep(const absl::Status& status);
  void RenewHold();
  void Finish();

  const RestoreContext& context_;
  RestoreRecord record_;
  std::optional<PartLoader> loader_;
  bool calling_ = false;
  absl::Status problem_;
  MonotonicTime touched_at_ = context_.loop->Now();
  MonotonicTime hold_due_ = context_.loop->Now();
  BackupTaskCall hold_call_;
  internal::v1::BackupTask::Delete holds_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
