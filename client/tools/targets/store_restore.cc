#include "client/tools/targets/store_restore.h"

#include <thread>

#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/backup_tasks.grpc.pb.h"
#include "proto/foundation/runtime/random_id.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"
#include "proto/types/released_errors.h"

namespace kvd::backup {
namespace {

absl::StatusOr<internal::v1::RestoreList> CallRestore(client::AnyStore* stores,
                                                      const internal::v1::RestoreRequest& request) {
  auto list = stores->Call(&internal::v1::BackupTasks::Stub::Restore, request);
  if (!absl::IsUnimplemented(list.status())) return list;
  return absl::FailedPreconditionError(
      "restores by the stores need cluster version 19: upgrade all stores");
}

}  // namespace

absl::StatusOr<internal::v1::RestoreList> ListRestores(client::AnyStore* stores) {
  return CallRestore(stores, {});
}

absl::Status MarkIncomplete(client::AnyStore* stores, const std::string& source) {
  internal::v1::RestoreRequest request;
  request.set_begin_cluster(source);
  return CallRestore(stores, request).status();
}

absl::Status DismissIncomplete(client::AnyStore* stores) {
  internal::v1::RestoreRequest request;
  request.set_dismiss(true);
  return CallRestore(stores, request).status();
}

absl::StatusOr<RestoreRecord> RunOnStores(
    client::AnyStore* stores, RestoreRecord record, const std::atomic<bool>* cancel,
    const std::function<void(const RestoreRecord&)>& observe) {
  constexpr std::chrono::seconds kSilenceMax(60);
  internal::v1::RestoreRequest request;
  request.set_poll(record.id());
  if (record.id() == 0) {
    record.set_id(RandomId());
    *request.mutable_start() = record;
  }
  for (auto heard = std::chrono::steady_clock::now();;
       std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    auto list = stores->Call(&internal::v1::BackupTasks::Stub::Restore, request);
    if (!list.ok()) {
      const bool passing = IsRetryable(list.status());
      if (!passing && request.has_start()) return list.status();
      if (passing && std::chrono::steady_clock::now() - heard < kSilenceMax) continue;
      return OutcomeUnknownError(absl::StrCat("the restore may continue; see kvctl backup status: ",
                                              list.status().message()));
    }
    if (list->restores().empty()) return absl::InternalError("the response lacks the restore");
    heard = std::chrono::steady_clock::now();
    const RestoreRecord& state = list->restores(0);
    if (state.finished() != 0 && state.error_code() != 0)
      return WithReleasedReason({static_cast<absl::StatusCode>(state.error_code()), state.error()});
    if (state.finished() != 0) return state;
    observe(state);
    cancel != nullptr&&* cancel ? request.set_cancel(record.id()) : request.set_poll(record.id());
  }
}

RestoreResult ResultOf(const RestoreRecord& record) {
  RestoreResult result;
  result.committed.timestamp = record.committed();
  result.committed.undo_window = std::chrono::seconds(record.undo_seconds());
  for (const auto& part : record.parts()) {
    if (!part.done()) continue;
    result.committed.rows += part.rows();
    result.ended += part.expired();
  }
  return result;
}

}  // namespace kvd::backup
