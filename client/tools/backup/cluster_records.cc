#include "client/tools/backup/cluster_records.h"

#include "client/tools/admin/access_support.h"
#include "client/tools/etcd_import/keyspaces.h"
#include "kvd/v1/access.grpc.pb.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "kvd/v1/jobs.grpc.pb.h"
#include "kvd/v1/monitor.grpc.pb.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::backup {
namespace {

using SettingValues = google::protobuf::Map<std::string, uint64_t>;

template <class Listed>
absl::Status KeepChanged(const absl::StatusOr<Listed>& listed, SettingValues* values) {
  if (!listed.ok()) return listed.status();
  for (const auto& setting : listed->settings()) {
    // The controller of each cluster chooses that group itself.
    if (setting.value() != setting.initial() && setting.name() != kEtcdGroupSetting)
      (*values)[setting.name()] = setting.value();
  }
  return absl::OkStatus();
}

// By ID. The listed specs are abridged.
absl::StatusOr<std::map<uint64_t, v1::JobSpec>> ListContinuousJobs(client::AnyStore* stores) {
  v1::ListJobsRequest request;
  request.set_open(true);
  for (std::map<uint64_t, v1::JobSpec> jobs;;) {
    auto page = stores->Call(&v1::Jobs::Stub::ListJobs, request);
    if (!page.ok()) return page.status();
    if (page->jobs().empty()) return jobs;
    for (const v1::JobStatus& job : page->jobs()) {
      if (job.spec().standing()) jobs[job.job_id()] = job.spec();
      request.set_before(job.job_id());
    }
  }
}

absl::Status FetchJobsAndSchedules(client::AnyStore* stores, Manifest* manifest) {
  manifest->clear_continuous_outputs();
  manifest->clear_continuous_jobs();
  manifest->clear_schedules();
  auto jobs = ListContinuousJobs(stores);
  if (!jobs.ok()) return jobs.status();
  for (const auto& [id, listed] : *jobs) {
    v1::GetJobRequest get;
    get.set_job_id(id);
    auto job = stores->Call(&v1::Jobs::Stub::GetJob, get);
    if (absl::IsNotFound(job.status())) continue;
    if (!job.ok()) return job.status();
    AddContinuousJob(job->job().spec(), manifest);
  }
  auto list = stores->Call(&v1::Backups::Stub::ListSchedules, {});
  // A cluster below version 13 has no schedules.
  if (absl::IsUnimplemented(list.status()) || absl::IsFailedPrecondition(list.status()))
    return absl::OkStatus();
  if (!list.ok()) return list.status();
  for (const v1::BackupScheduleStatus& status : list->schedules()) {
    if (status.schedule().every_s() != 0) *manifest->add_schedules() = status.schedule();
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<v1::ShowAccessResponse> FetchAccess(client::AnyStore* stores) {
  v1::ShowAccessRequest show;
  show.set_password_hashes(true);
  return stores->Call(&v1::Access::Stub::ShowAccess, show);
}

absl::StatusOr<std::set<std::string>> FetchContinuousOutputs(client::AnyStore* stores) {
  auto jobs = ListContinuousJobs(stores);
  if (!jobs.ok()) return jobs.status();
  std::set<std::string> outputs;
  for (const auto& [id, spec] : *jobs) outputs.insert(spec.output().prefix());
  return outputs;
}

absl::Status FetchRecords(client::AnyStore* stores, Manifest* manifest) {
  auto access = FetchAccess(stores);
  if (!access.ok()) return access.status();
  *manifest->mutable_access() = *std::move(access);
  auto keyspaces = etcd_import::ListKeyspaces(stores);
  if (!keyspaces.ok()) return keyspaces.status();
  keyspaces->erase(kDefaultKeyspace);
  manifest->clear_etcd_keyspaces();
  for (const auto& [name, entry] : *keyspaces) *manifest->add_etcd_keyspaces() = entry.keyspace();
  if (absl::Status fetched = FetchJobsAndSchedules(stores, manifest); !fetched.ok()) return fetched;
  absl::Status status = KeepChanged(stores->Call(&v1::Controller::Stub::ListSettings, {}),
                                    manifest->mutable_settings());
  if (!status.ok()) return status;
  return KeepChanged(stores->Call(&v1::Jobs::Stub::ListJobSettings, {}),
                     manifest->mutable_job_settings());
}

absl::StatusOr<RecordPlan> PlanRecords(const Manifest& manifest, const RecordSelection& selection,
                                       const std::string& advice, client::AnyStore* stores) {
  auto access = FetchAccess(stores);
  if (!access.ok()) return access.status();
  auto settings = stores->Call(&v1::Controller::Stub::ListSettings, {});
  if (!settings.ok()) return settings.status();
  auto job_settings = stores->Call(&v1::Jobs::Stub::ListJobSettings, {});
  if (!job_settings.ok()) return job_settings.status();
  LiveRecords live{*access, *settings, *job_settings, ""};
  if (access->enabled() && selection.replace) {
    auto caller = stores->Call(&v1::Monitor::Stub::GetCaller, {});
    if (!caller.ok()) return caller.status();
    live.caller = caller->user();
  }
  return PlanRecordChanges(manifest, live, selection, advice);
}

absl::Status ApplyRecordChange(const RecordChange& change, client::AnyStore* stores) {
  if (const auto* setting = std::get_if<v1::SetSettingRequest>(&change.request))
    return stores->Call(&v1::Controller::Stub::SetSetting, *setting).status();
  if (const auto* setting = std::get_if<v1::SetJobSettingRequest>(&change.request))
    return stores->Call(&v1::Jobs::Stub::SetJobSetting, *setting).status();
  const auto& access = std::get<v1::ChangeAccessRequest>(change.request);
  absl::Status status = client::CheckStoreSupports(access, stores);
  if (status.ok()) status = stores->Call(&v1::Access::Stub::ChangeAccess, access).status();
  // An earlier attempt of the call may have had the effect.
  bool removes = access.has_remove_user() || access.has_remove_role() || access.has_remove_quota();
  return absl::IsAlreadyExists(status) || (removes && absl::IsNotFound(status)) ? absl::OkStatus()
                                                                                : status;
}

}  // namespace kvd::backup
