#include "server/controller/output/output_change.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/released_errors.h"

namespace kvd::node {
namespace {

// A shard move costs a round. After these limits the job reports the cause, and tries again later.
constexpr uint64_t kOutputRoundsMax = 5;
constexpr Duration kOutputWaitMax = milliseconds(10'000);

BulkCommand BeginCommandOf(const OutputPublisher::Output& output, uint64_t request_id) {
  BulkCommand command;
  command.mutable_job()->set_job_id(output.job.id.value());
  command.mutable_job()->set_submitted(output.job.submitted.value());
  command.mutable_job()->set_repeated(output.repeated);
  v1::BeginChangeRequest* begin = command.mutable_begin();
  begin->set_request_id(request_id);
  begin->set_kind("job-output");
  begin->set_description(absl::StrCat("job ", output.job.id.value()));
  begin->set_expected_rows(output.rows);
  begin->set_exclusive(output.exclusive);
  auto add = [begin](const KeyRange& keys, bool replace) {
    v1::ChangeRange* range = begin->add_ranges();
    range->mutable_range()->set_start(keys.start);
    range->mutable_range()->set_end(keys.end);
    range->set_replace(replace);
  };
  add(PrefixRange(output.prefix), output.replace);
  if (!output.descriptor_keys) return command;
  add(*output.descriptor_keys, /*replace=*/true);
  bool descriptors_first = output.descriptor_keys->start < output.prefix;
  if (descriptors_first) begin->mutable_ranges()->SwapElements(0, 1);
  command.mutable_job()->set_descriptor_range(descriptors_first ? 0 : 1);
  return command;
}

// A job fails at a quota, but the later runs of a continuous job try again.
absl::Status QuotaOutcome(const OutputPublisher::Output& output, absl::string_view refusal) {
  return output.repeated ? absl::UnavailableError(refusal) : absl::InvalidArgumentError(refusal);
}

jobs::Staged StagedAt(Timestamp at) {
  jobs::Staged staged;
  staged.at = at;
  return staged;
}

}  // namespace

const BulkRecord* OutputChange::record() const {
  return context_->bulk->machine().FindByRequest(request_id_);
}

bool OutputChange::IsJobRunning() const {
  const jobs::Entry* entry = context_->jobs->Find(output_.job.id);
  return entry != nullptr && entry->job.state == jobs::JobState::kRunning;
}

void OutputChange::Advance() {
  if (finished()) return;
  if (!begun_) return Begin();
  const BulkRecord* change = record();
  if (change == nullptr) {
    if (recorded_) Finish(absl::UnavailableError("the output's bulk change was cancelled"));
    return;
  }
  if (change->phase() == BulkRecord::CANCELLED) {
    if (RecordsQuotaRefusal(change->reason()))
      return Finish(QuotaOutcome(output_, change->reason()));
    std::string reason = absl::StrCat("the output's bulk change ended: ", change->reason());
    return Finish(change->reason() == kCancelledByOperator ? absl::InvalidArgumentError(reason)
                                                           : absl::UnavailableError(reason));
  }
  if (!IsJobRunning()) return Finish(absl::CancelledError("the job has ended"));
  ChangeDriver* driver = context_->bulk->DriverOf(change->change_id());
  if (driver == nullptr) return Finish(absl::AbortedError("the controller's leader has changed"));
  driver->Touch();
  if (Timestamp at = driver->prepared_at()) return Finish(StagedAt(at));
  MonotonicTime now = context_->stager.loop->Now();
  if (change->phase() == BulkRecord::STAGING) {
    last_progress_ = now;
    if (change->round() != round_) return StartRound(*change);
    if (stager_ != nullptr) driver->NoteProgress(stager_->report());
  } else if (driver->checks_quotas()) {
    last_progress_ = now;
  } else if (now - last_progress_ > kOutputWaitMax) {
    Finish(absl::UnavailableError(
        absl::StrCat("the output's range cannot be locked: ", driver->problem())));
  }
}

void OutputChange::Begin() {
  begun_ = true;
  // After a recovery of the controller, the groups may have reported a commit that the job lacks.
  const BulkRecord* earlier =
      context_->bulk->machine().FindByJob(output_.job.id.value(), output_.job.submitted);
  if (earlier != nullptr && earlier->committed() != 0)
    return Finish(StagedAt(Timestamp(earlier->committed())));
  BulkCommand command = BeginCommandOf(output_, request_id_);
  absl::StatusOr<v1::BeginChangeRequest> checked = context_->bulk->CheckOutput(command.begin());
  if (!checked.ok()) return Finish(checked.status());
  *command.mutable_begin() = *std::move(checked);
  Propose(std::move(command));
}

void OutputChange::StartRound(const BulkRecord& record) {
  round_ = record.round();
  stager_.reset();
  if (round_ > kOutputRoundsMax)
    return Finish(absl::UnavailableError("shards of the output's prefix are moving"));
  output_.plan(lifetime_.Bind([this, record](const absl::StatusOr<DescriptorRows>& descriptors) {
    if (finished() || round_ != record.round()) return;
    if (!descriptors.ok()) return Finish(descriptors.status());
    stager_ = std::make_unique<OutputStager>(context_->stager, record, output_, *descriptors,
                                             std::bind_front(&OutputChange::OnStaged, this));
  }));
}

void OutputChange::OnStaged(const absl::StatusOr<OutputStager::Result>& staged) {
  BulkCommand command;
  command.set_attempt(stager_->report().attempt());
  stager_.reset();
  if (absl::IsNotFound(staged.status())) {
    command.set_reopen(true);
  } else if (ReasonOf(staged.status()) == ErrorReason::kQuotaExceeded) {
    return Finish(QuotaOutcome(output_, staged.status().message()));
  } else if (!staged.ok()) {
    return Finish(staged.status());
  } else if (staged->lost_file) {
    return Finish(jobs::Staged{.lost = {*staged->lost_file}});
  } else {
    command.mutable_commit()->set_round(round_);
    command.mutable_commit()->set_rows(staged->rows);
    if (context_->bulk->MarksCollections())
      command.mutable_collections()->Add(staged->collections.begin(), staged->collections.end());
  }
  Propose(std::move(command));
}

void OutputChange::Propose(BulkCommand command) {
  if (const BulkRecord* change = record()) command.set_change_id(change->change_id());
  context_->bulk->Propose(command, lifetime_.Bind([this](const absl::Status& status) {
    if (finished()) return;
    if (!status.ok()) return Finish(status);
    recorded_ = true;
    if (const BulkRecord* change = record()) context_->bulk->Advance(change->change_id());
  }));
}

void OutputChange::Finish(absl::StatusOr<jobs::Staged> result) {
  stager_.reset();
  const BulkRecord* change = record();
  if (change != nullptr && IsUndecided(*change) && !(result.ok() && result->at)) {
    BulkCommand command;
    command.set_change_id(change->change_id());
    command.set_cancel(result.ok() ? "a file of the output is lost"
                                   : ToUtf8(std::string(result.status().message())));
    context_->bulk->Propose(command, [](const absl::Status&) {});
  }
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace kvd::node
