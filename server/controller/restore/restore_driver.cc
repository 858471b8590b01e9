#include "server/controller/restore/restore_driver.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/rules.pb.h"
#include "proto/archive/archive.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/timestamp_text.h"
#include "server/cluster/bulk/step_sender.h"
#include "shardctrler/state/state.h"

namespace kvd::node {
namespace {

std::string RestoreErrorText(const absl::Status& error) {
  return ToUtf8(FromAbsl(error.message()).substr(0, 900));
}

v1::BeginChangeRequest BeginRequestOf(const RestoreRecord& record) {
  v1::BeginChangeRequest begin;
  begin.set_request_id(record.id());
  begin.set_kind("restore");
  begin.set_description("as of " + TimeText(Timestamp(record.source().timestamp())));
  begin.set_expected_bytes(record.expected_bytes());
  begin.set_timeout_ms(600'000);
  for (const auto& part : record.parts()) *begin.add_ranges()->mutable_range() = part.keys();
  return begin;
}

wire::StoreRequest RequestOfStep(const internal::v1::RestoreStep& step, uint64_t nonce) {
  wire::StoreRequest request;
  if (step.has_job()) {
    *request.mutable_submit_job()->mutable_spec() = step.job();
    request.mutable_submit_job()->set_nonce(nonce);
    return request;
  }
  internal::v1::AccessRequest access;
  auto* quota = access.mutable_command()->mutable_change()->mutable_set_quota();
  quota->set_prefix(step.quota().prefix());
  quota->set_bytes(step.quota().bytes());
  quota->set_history_bytes(step.quota().history_bytes());
  request.set_access(access.SerializeAsString());
  return request;
}

}  // namespace

void RestoreDriver::Fail(const absl::Status& cause) {
  if (cause.ok() || record_.error_code() != 0 || !loads()) return;
  record_.set_error_code(cause.raw_code());
  record_.set_error(RestoreErrorText(cause));
  loader_.reset();
}

void RestoreDriver::Tick() {
  if (record_.finished() != 0) return;
  if (!record_.detached() && context_.loop->Now() - touched_at_ > std::chrono::seconds(30))
    Fail(absl::CancelledError("its client has exited"));
  if (loader_) {
    RenewHold();
    loader_->Tick();
    Fail(loader_->failure());
  }
  if (calling_) return;
  if (!loads()) return record_.steps().empty() ? Finish() : RunStep();
  calling_ = true;
  AskBulk(context_.caller, NextBulkRequest(),
          lifetime_.Bind([this](const auto& response) { OnChange(response); }));
}

internal::v1::BulkRequest RestoreDriver::NextBulkRequest() const {
  internal::v1::BulkRequest request;
  const uint64_t id = record_.change_id();
  // Also after an error: an earlier leader may have begun the change, and even committed it.
  if (id == 0) {
    *request.mutable_begin() = BeginRequestOf(record_);
  } else if (record_.error_code() != 0) {
    request.mutable_cancel()->set_change_id(id);
  } else if (std::ranges::all_of(record_.parts(), &internal::v1::RestorePart::done)) {
    v1::CommitChangeRequest* commit = request.mutable_commit();
    commit->set_change_id(id);
    commit->set_round(record_.round());
    for (const auto& part : record_.parts()) commit->set_rows(commit->rows() + part.rows());
  } else {
    request.mutable_keep()->set_change_id(id);
  }
  return request;
}

void RestoreDriver::OnChange(const absl::StatusOr<internal::v1::BulkResponse>& response) {
  calling_ = false;
  problem_ = response.status();
  if (!response.ok()) {
    // ABORTED: another change is open in the range.
    bool waits =
        absl::IsAborted(problem_) ? record_.error_code() == 0 : IsTransientStepError(problem_);
    if (waits || (record_.change_id() != 0 && !absl::IsNotFound(problem_))) return;
    Fail(problem_);
    return Finish();
  }
  const v1::ChangeResponse& change = response->change();
  record_.set_change_id(change.change_id());
  if (change.state() == v1::ChangeResponse::CANCELLED) {
    Fail(change.over_quota()
             ? absl::ResourceExhaustedError(change.reason())
             : absl::AbortedError(absl::StrCat("bulk change ", change.change_id(),
                                               " was cancelled: ", change.reason())));
    return Finish();
  }
  if (change.state() == v1::ChangeResponse::COMMITTED) {
    loader_.reset();
    record_.set_committed(change.committed());
    record_.set_undo_seconds(change.undo_seconds());
    record_.clear_error_code();
    record_.clear_error();
    return;
  }
  if (change.round() > record_.round()) {
    loader_.reset();
    record_.set_round(change.round());
    for (auto& part : *record_.mutable_parts()) part.clear_done();
  }
  if (!loader_ && record_.error_code() == 0) loader_.emplace(&context_, &record_);
}

void RestoreDriver::RunStep() {
  calling_ = true;
  context_.caller->ToLeader(
      shardctrler::kControllerGroup,
      RequestOfStep(record_.steps(0), record_.id() + static_cast<uint64_t>(record_.steps_size())),
      std::chrono::seconds(10),
      lifetime_.Bind([this](const auto& response) { OnStep(response.status()); }));
}

void RestoreDriver::OnStep(const absl::Status& status) {
  calling_ = false;
  problem_ = status;
  if (IsTransientStepError(status)) return;
  if (const internal::v1::RestoreStep& step = record_.steps(0); !status.ok()) {
    record_.add_failed_steps(absl::StrCat(
        step.has_job() ? "the continuous job of " : "the quota of ",
        ToUtf8(Printable(step.has_job() ? step.job().output().prefix() : step.quota().prefix())),
        ": ", RestoreErrorText(status)));
  }
  record_.mutable_steps()->erase(record_.steps().begin());
}

// A restore also works from a read-only target, so failures are ignored.
void RestoreDriver::RenewHold() {
  const ClusterFacts& facts = context_.facts();
  if (!record_.detached() || context_.loop->Now() < hold_due_ || facts.responding.empty()) return;
  hold_due_ = context_.loop->Now() + milliseconds(backup::kHoldRenewalMillis);
  internal::v1::BackupTask task;
  task.set_target(record_.target());
  task.mutable_put()->set_name(*holds_.add_names() =
                                   backup::HoldName(record_.source().chain(), facts.now.value()));
  task.mutable_put()->set_data("kvd");
  hold_call_ =
      CallBackupTask(context_.loop, context_.caller,
                     facts.responding[context_.loop->random().Below(facts.responding.size())], task,
                     [](const auto&) {});
}

void RestoreDriver::Finish() {
  const ClusterFacts& facts = context_.facts();
  problem_ = absl::OkStatus();
  record_.set_finished(facts.now.value());
  record_.clear_steps();
  record_.mutable_source()->clear_overrides();
  if (holds_.names().empty() || facts.responding.empty()) return;
  internal::v1::BackupTask task;
  task.set_target(record_.target());
  *task.mutable_erase() = holds_;
  hold_call_ =
      CallBackupTask(context_.loop, context_.caller, facts.responding[0], task, [](const auto&) {});
}

}  // namespace kvd::node
