#include "server/cluster/records/background_machine.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/storage/records/message_record.h"

namespace kvd::node {
namespace {

constexpr int kBackupDirectoriesMax = 64;

void UpdateDirectory(const v1::BackupReport& report, Timestamp now,
                     v1::BackupList::Directory* directory) {
  if (!directory->has_report() || directory->report().attempt() != report.attempt()) {
    // Otherwise a backup that is killed and restarted in a loop would look healthy.
    if (directory->report().state() == v1::BackupReport::RUNNING)
      directory->set_error("the previous attempt was interrupted");
    directory->set_started(now.value());
  }
  *directory->mutable_report() = report;
  directory->set_reported(now.value());
  if (report.state() == v1::BackupReport::FAILED)
    directory->set_error(report.error().empty() ? "unknown cause" : report.error());
  if (report.state() != v1::BackupReport::COMPLETED) return;
  directory->set_last_good(report.timestamp());
  directory->clear_error();
}

}  // namespace

absl::Status BackgroundMachine::Load(const RecordReader& reader, Timestamp at) {
  return storage::LoadMessage(reader, kByte, at, &record_);
}

absl::StatusOr<std::string> BackgroundMachine::Apply(std::string_view command,
                                                     const Position& position,
                                                     RecordSink* records) {
  internal::v1::BackgroundCommand parsed;
  if (!parsed.ParseFromString(std::string(command.substr(1))))
    return absl::InvalidArgumentError("background: malformed command");
  if (parsed.has_backup()) {
    absl::Status recorded = RecordBackup(parsed.backup(), position.timestamp);
    if (!recorded.ok()) return recorded;
  }
  if (parsed.has_failed_job()) RecordJob(parsed.failed_job());
  records->Put(std::string(1, kByte), record_.SerializeAsString());
  return std::string();
}

const internal::v1::FailedJob* BackgroundMachine::FindJob(jobs::JobId id) const {
  for (const internal::v1::FailedJob& job : record_.failed_jobs()) {
    if (job.job_id() == id.value()) return &job;
  }
  return nullptr;
}

absl::Status BackgroundMachine::RecordBackup(const v1::BackupReport& report, Timestamp now) {
  using Directory = v1::BackupList::Directory;
  const auto& listed = record_.backups().directories();
  auto known = std::find_if(listed.begin(), listed.end(), [&report](const Directory& one) {
    return one.report().directory() == report.directory();
  });
  bool dismisses = report.state() == v1::BackupReport::DISMISSED;
  if (dismisses && known == listed.end()) {
    return absl::NotFoundError(absl::StrCat("no backup to ", Printable(report.directory(), 1024),
                                            " is listed: see kvctl backup status"));
  }
  Directory directory = known == listed.end() ? Directory() : *known;
  // A delayed report must not undo the end of its backup.
  if (!dismisses && directory.has_report() && directory.report().attempt() == report.attempt() &&
      directory.report().state() != v1::BackupReport::RUNNING)
    return absl::OkStatus();
  auto* all = record_.mutable_backups()->mutable_directories();
  if (known != listed.end()) all->erase(known);
  if (dismisses) return absl::OkStatus();
  UpdateDirectory(report, now, &directory);
  if (report.state() == v1::BackupReport::COMPLETED) {
    if (report.timestamp() > record_.backups().last_good().timestamp())
      *record_.mutable_backups()->mutable_last_good() = report;
    // A script that uses a new directory each time never returns to the one of a failed backup.
    auto superseded = [&directory](const Directory& one) {
      return one.report().state() == v1::BackupReport::FAILED && one.last_good() == 0 &&
             one.reported() < directory.started();
    };
    all->erase(std::remove_if(all->begin(), all->end(), superseded), all->end());
  }
  if (all->size() >= kBackupDirectoriesMax) all->erase(all->begin());
  *all->Add() = std::move(directory);
  return absl::OkStatus();
}

void BackgroundMachine::RecordJob(const internal::v1::FailedJob& job) {
  std::map<uint64_t, internal::v1::FailedJob> all;
  for (const internal::v1::FailedJob& known : record_.failed_jobs()) all[known.job_id()] = known;
  if (!all[job.job_id()].dismissed()) all[job.job_id()] = job;
  record_.clear_failed_jobs();
  for (auto& [id, known] : all) {
    // While the job is in the history, only this entry keeps it from being reported again.
    if (!known.dismissed() || jobs_->state().Find(jobs::JobId(id)) != nullptr)
      *record_.add_failed_jobs() = std::move(known);
  }
}

}  // namespace kvd::node
