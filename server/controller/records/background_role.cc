#include "server/controller/records/background_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/controller/records/access_role.h"

namespace kvd::node {
namespace {

// A job that a restore or an undo has submitted (backup::AsRestoredJob) has an output before its
// first run.
bool HasOutput(const jobs::Entry& entry) {
  return entry.job.standing.runs > 0 || (entry.spec->output.replace_all && entry.spec->allow_empty);
}

constexpr size_t kBackupTextBytesMax = 1024;
constexpr uint64_t kBackupIntervalSecondsMax = uint64_t{31} * 24 * 3600;
// Further failures are reported only while their jobs are in the job history.
constexpr int kFailedJobsRecordedMax = 256;

absl::Status CheckBackupRequest(const v1::PinRequest& request) {
  const v1::BackupReport& report = request.backup();
  if (!request.name().empty())
    return absl::InvalidArgumentError("name and backup cannot be given together");
  if (!v1::BackupReport::State_IsValid(report.state())) {
    return absl::InvalidArgumentError(
        absl::StrCat("backup.state ", static_cast<int>(report.state()), " is not known"));
  }
  if (report.state() != v1::BackupReport::STATE_UNSPECIFIED && report.directory().empty())
    return absl::InvalidArgumentError("backup.directory is empty");
  if (report.directory().size() > kBackupTextBytesMax)
    return LimitError("backup.directory", kBackupTextBytesMax, report.directory().size(), "bytes");
  if (report.error().size() > kBackupTextBytesMax)
    return LimitError("backup.error", kBackupTextBytesMax, report.error().size(), "bytes");
  if (report.interval_s() > kBackupIntervalSecondsMax) {
    return LimitError("backup.interval_s", kBackupIntervalSecondsMax, report.interval_s(),
                      "seconds");
  }
  return absl::OkStatus();
}

// Whether a standing job has ended without a user's request to cancel it.
bool IsFailedStandingJob(const jobs::Entry& entry) {
  if (!entry.spec->standing) return false;
  return entry.job.state == jobs::JobState::kFailed ||
         (entry.job.state == jobs::JobState::kCancelled &&
          entry.job.reason == LostPermissionReason(NameOfOwner(entry.spec->submitter)));
}

}  // namespace

void BackgroundRole::Tick() {
  log_.Tick();
  if (!group_->ready() || loop_->Now() < next_check_) return;
  next_check_ = loop_->Now() + milliseconds(500);
  v1::PinResponse live = machines_.pins->PinsAt(group_->timestamps().Now());
  if (std::none_of(live.pins().begin(), live.pins().end(),
                   [](const auto& pin) { return pin.timestamp() == 0; })) {
    pinned_at_zero_ = Timestamp();
  } else if (!pinned_at_zero_) {
    pinned_at_zero_ = group_->timestamps().Now();
  }
  // The commands are idempotent, and a later tick repeats one that was lost.
  for (const internal::v1::FailedJob& job : UnrecordedFailures()) {
    internal::v1::BackgroundCommand command;
    *command.mutable_failed_job() = job;
    Propose(command, [](const absl::Status&) {});
  }
}

void BackgroundRole::NoteWanted(Timestamp safe_point) { wanted_ = std::max(wanted_, safe_point); }

std::vector<internal::v1::FailedJob> BackgroundRole::UnrecordedFailures() const {
  std::vector<internal::v1::FailedJob> unrecorded;
  const uint32_t version = machines_.cluster->identity().version;
  if (version < kBackgroundRecordClusterVersion) return unrecorded;
  int recorded = machines_.background->record().failed_jobs_size();
  for (const internal::v1::FailedJob& job : FailedJobs()) {
    if (IsReplaced(job)) {
      internal::v1::FailedJob& dismissal = unrecorded.emplace_back();
      dismissal.set_job_id(job.job_id());
      dismissal.set_prefix(job.prefix());
      dismissal.set_dismissed(true);
    } else if (machines_.background->FindJob(jobs::JobId(job.job_id())) == nullptr &&
               recorded++ < kFailedJobsRecordedMax) {
      unrecorded.push_back(job);
      if (version < kJobRecoveryClusterVersion) unrecorded.back().clear_published();
    }
  }
  return unrecorded;
}

bool BackgroundRole::HasUnrecordedFailure(const std::string& prefix) const {
  const std::vector<internal::v1::FailedJob> unrecorded = UnrecordedFailures();
  return std::any_of(unrecorded.begin(), unrecorded.end(),
                     [&prefix](const auto& job) { return job.prefix() == prefix; });
}

void BackgroundRole::Propose(const internal::v1::BackgroundCommand& command,
                             const MachineLog::Done& done) {
  absl::Status supported = CheckClusterVersion("this needs", kBackgroundRecordClusterVersion,
                                               machines_.cluster->identity().version);
  if (!supported.ok()) return done(supported);
  log_.Propose(BackgroundMachine::kByte + command.SerializeAsString(), done);
}

void BackgroundRole::HandleBackup(const v1::PinRequest& request, const StoreDone& done) {
  absl::Status valid = CheckBackupRequest(request);
  if (!valid.ok()) return done(valid);
  auto respond = Responder(done, [this](wire::StoreResponse* response) {
    *response->mutable_pin()->mutable_backups() = machines_.background->record().backups();
  });
  if (request.backup().state() == v1::BackupReport::STATE_UNSPECIFIED) return log_.Confirm(respond);
  internal::v1::BackgroundCommand command;
  *command.mutable_backup() = request.backup();
  command.DiscardUnknownFields();
  Propose(command, respond);
}

bool BackgroundRole::HasFailed(jobs::JobId id) const {
  const jobs::Entry* entry = machines_.jobs->Find(id);
  return entry != nullptr ? IsFailedStandingJob(*entry)
                          : machines_.background->FindJob(id) != nullptr;
}

void BackgroundRole::DismissJob(jobs::JobId id, const StoreDone& done) {
  internal::v1::BackgroundCommand command;
  command.mutable_failed_job()->set_job_id(id.value());
  command.mutable_failed_job()->set_dismissed(true);
  Propose(command, Responder(done, &wire::StoreResponse::mutable_cancel_job));
}

std::vector<internal::v1::FailedJob> BackgroundRole::FailedJobs() const {
  std::vector<internal::v1::FailedJob> failed;
  for (const internal::v1::FailedJob& job : machines_.background->record().failed_jobs()) {
    if (!job.dismissed()) failed.push_back(job);
  }
  for (const auto& [id, entry] : machines_.jobs->jobs()) {
    if (!IsFailedStandingJob(entry) || machines_.background->FindJob(id) != nullptr) continue;
    internal::v1::FailedJob& job = failed.emplace_back();
    job.set_job_id(id.value());
    job.set_prefix(entry.spec->output.prefix);
    job.set_reason(ToUtf8(entry.job.reason));
    job.set_published(HasOutput(entry));
  }
  return failed;
}

bool BackgroundRole::IsReplaced(const internal::v1::FailedJob& job) const {
  const auto& all = machines_.jobs->jobs();
  return std::any_of(all.upper_bound(jobs::JobId(job.job_id())), all.end(),
                     [&job](const auto& item) {
                       const jobs::JobSpec& spec = *item.second.spec;
                       return spec.standing && spec.output.prefix == job.prefix() &&
                              (!job.published() || HasOutput(item.second));
                     });
}

std::vector<jobs::EndedView> BackgroundRole::EndedViews() const {
  std::vector<jobs::EndedView> ended;
  for (const internal::v1::FailedJob& job : FailedJobs()) {
    const jobs::JobId id(job.job_id());
    const jobs::Entry* entry = machines_.jobs->Find(id);
    const bool published = entry != nullptr ? HasOutput(*entry) : job.published();
    if (published && !IsReplaced(job)) ended.push_back({id, job.prefix()});
  }
  return ended;
}

health::BackgroundView BackgroundRole::View() const {
  health::BackgroundView view;
  view.now = group_->timestamps().Now();
  view.backups = machines_.background->record().backups();
  for (const internal::v1::FailedJob& job : FailedJobs()) {
    if (!IsReplaced(job)) view.failed_jobs.push_back({job.job_id(), job.prefix(), job.reason()});
  }
  auto add_pin = [&](std::string name, Timestamp from) {
    Timestamp since = from ? from : pinned_at_zero_ ? pinned_at_zero_ : view.now;
    view.pins.push_back({std::move(name), since, from < wanted_});
  };
  v1::PinResponse live = machines_.pins->PinsAt(view.now);
  for (const auto& pin : live.pins()) {
    // A restore sets a pin of 30 s at the safe point, which is old on a cluster that was idle.
    constexpr uint64_t kBriefMs = 60'000;
    if (MillisOf(Timestamp(pin.ends())) > MillisOf(view.now) + kBriefMs)
      add_pin(pin.name(), Timestamp(pin.timestamp()));
  }
  for (const auto& [id, entry] : machines_.jobs->jobs()) {
    const jobs::Job& job = entry.job;
    if (IsOver(job.state)) continue;
    if (job.pin) add_pin(absl::StrCat("job ", id.value()), job.pin);
    if (!job.standing.failure.empty()) {
      view.failed_jobs.push_back(
          {id.value(), entry.spec->output.prefix, ToUtf8(job.standing.failure)});
    } else if (job.standing.runs > 0) {
      view.standing_jobs.push_back({id.value(), job.standing.current, job.standing.took_ms});
    }
  }
  return view;
}

}  // namespace kvd::node
