#include "client/kvctl/restore/restore_cluster.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/backup/schedule_text.h"
#include "client/kvctl/restore/concurrent_writes.h"
#include "client/kvctl/restore/restore_records.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/tools/backup/cluster_records.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "kvd/v1/monitor.grpc.pb.h"
#include "proto/foundation/base/status_message.h"
#include "proto/types/error.h"

namespace kvd::kvctl {
namespace {

std::vector<v1::BackupSchedule> MissingSchedules(const backup::Manifest& saved,
                                                 const v1::ListSchedulesResponse& live) {
  std::vector<v1::BackupSchedule> missing(saved.schedules().begin(), saved.schedules().end());
  std::erase_if(missing,
                [&live](const auto& one) { return FindSchedule(live, one.target()).has_value(); });
  return missing;
}

}  // namespace

bool AwaitRunningClusterRestore(const Context& context, const std::string& target, uint64_t at) {
  client::AnyStore stores = context.stores();
  const internal::v1::RestoreList list = OrFail(backup::ListRestores(&stores));
  for (const backup::RestoreRecord& running : list.restores()) {
    if (!running.detached() || running.finished() != 0) continue;
    RestoreSummary summary;
    summary.at = running.source().timestamp();
    summary.records = true;
    const std::string text = absl::StrCat("the stores are already restoring ", running.target(),
                                          " as of ", backup::TimeOf(summary.at));
    if (running.target() != target || (at != 0 && at != summary.at))
      throw Failure{absl::FailedPreconditionError(text + ": see kvctl backup status")};
    PrintBackupNote(text);
    FinishClusterRestore(context, running, summary);
    return true;
  }
  return false;
}

void CheckClusterRestore(const backup::Manifest& saved, bool other_cluster,
                         client::AnyStore* stores) {
  if (!other_cluster) {
    throw Failure{absl::FailedPreconditionError(
        "--cluster is for a new cluster, and this one has made the backup; nothing was changed. "
        "Restore its keys with --replace, which deletes all others, and its users and settings "
        "with --only")};
  }
  const v1::ShowAccessResponse live = OrFail(backup::FetchAccess(stores));
  if (!saved.access().enabled() || live.enabled()) return;
  const std::string caller = OrFail(stores->Call(&v1::Monitor::Stub::GetCaller, {})).user();
  std::vector<std::string> admins;
  for (const v1::User& user : saved.access().users()) {
    // An existing user keeps its roles.
    auto existing = std::ranges::find(live.users(), user.name(), &v1::User::name);
    if (std::ranges::count((existing != live.users().end() ? *existing : user).roles(), "admin") !=
        0)
      admins.push_back(user.name());
  }
  if (std::ranges::count(admins, caller) != 0) return;
  throw Failure{absl::FailedPreconditionError(absl::StrCat(
      "the restore enables authentication first, which would lock out ",
      caller.empty() ? "this anonymous client" : "user " + Escape(caller),
      "; nothing was changed. Use the certificate of an administrator of the backup (",
      Escape(absl::StrJoin(admins, ", ")),
      "). To use a password, first run restore --only users,roles and kvctl auth enable"))};
}

void BeginClusterRestore(const backup::Manifest& saved, bool dry_run, client::AnyStore* stores,
                         backup::RestoreRecord* request) {
  auto note = [dry_run](const std::string& item) {
    PrintBackupNote((dry_run ? "would restore " : "restoring ") + item);
  };
  const v1::ShowAccessResponse live = OrFail(backup::FetchAccess(stores));
  // A prefix may be slightly above its quota, so quotas follow the keys.
  if (!dry_run) RestoreAllRecords(saved, /*quotas=*/false, stores);
  if (saved.access().enabled() && !live.enabled()) {
    note("authentication");
    v1::ChangeAccessRequest enable;
    enable.set_enable(true);
    if (!dry_run) OrFail(backup::ApplyRecordChange({"", enable}, stores));
  }
  for (const v1::BackupSchedule& schedule :
       MissingSchedules(saved, OrFail(ListSchedules(stores)))) {
    note(absl::StrCat("the schedule of ", Escape(schedule.target()),
                      ", paused: continue it with kvctl backup resume"));
    v1::ChangeScheduleRequest change;
    (*change.mutable_set() = schedule).set_paused(true);
    if (!dry_run) OrFail(stores->Call(&v1::Backups::Stub::ChangeSchedule, change));
  }
  if (saved.schedules().empty())
    PrintBackupNote("the backup records no schedule: see kvctl backup schedule");
  request->set_detached(true);
  for (const v1::Quota& quota : saved.access().quotas()) {
    if (std::ranges::count(live.quotas(), quota.prefix(), &v1::Quota::prefix) == 0)
      *request->add_steps()->mutable_quota() = quota;
  }
  const std::set<std::string> maintained = OrFail(backup::FetchContinuousOutputs(stores));
  for (const v1::JobSpec& job : saved.continuous_jobs()) {
    if (maintained.contains(job.output().prefix())) continue;
    note((job.has_query() ? "the materialized view " : "the continuous job of ") +
         Escape(job.output().prefix()));
    *request->add_steps()->mutable_job() = backup::AsRestoredJob(job);
  }
}

absl::StatusOr<backup::RestoreRecord> AwaitStoreRestore(client::AnyStore* stores,
                                                        const backup::RestoreRecord& request,
                                                        const std::atomic<bool>* cancel) {
  constexpr std::chrono::seconds kProblemSpacing(10);
  TransferProgress progress("restored", 0);
  bool announced = !request.detached() || request.parts().empty();
  auto quiet_until = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  std::string printed;
  auto done = backup::RunOnStores(stores, request, cancel, [&](const backup::RestoreRecord& state) {
    if (!std::exchange(announced, true))
      PrintBackupNote(
          "the stores now continue the restore even if kvctl exits: see kvctl backup status");
    if (!state.problem().empty() && state.problem() != printed &&
        std::chrono::steady_clock::now() >= quiet_until) {
      progress.Clear();
      PrintBackupNote("retrying: " + (printed = state.problem()));
      quiet_until = std::chrono::steady_clock::now() + kProblemSpacing;
    }
    const auto parts = std::ranges::count_if(state.parts(), &internal::v1::RestorePart::done);
    progress.Show(backup::ResultOf(state).committed.rows,
                  state.expected_bytes() * static_cast<uint64_t>(parts) /
                      static_cast<uint64_t>(std::max(state.parts_size(), 1)));
  });
  progress.Clear();
  return done;
}

void FinishClusterRestore(const Context& context, const backup::RestoreRecord& request,
                          RestoreSummary summary) {
  client::AnyStore stores = context.stores();
  auto done = AwaitStoreRestore(&stores, request, /*cancel=*/nullptr);
  if (ReasonOf(done.status()) == ErrorReason::kOutcomeUnknown) OrFail(done.status());
  if (!done.ok())
    throw Failure{WithSuffix(done.status(),
                             "; the restore is incomplete: run it again with --replace, which also "
                             "reverts later writes to its range")};
  const backup::RestoreResult loaded = backup::ResultOf(*done);
  summary.versions += loaded.committed.rows + loaded.ended;
  summary.result.ended += loaded.ended;
  if (done->committed() != 0)
    WarnOfConcurrentWrites(&stores, KeyRange(), done->committed(), /*leases_first=*/true);
  ShowRestoreSummary(context, summary);
  if (done->failed_steps().empty()) return;
  throw Failure{absl::FailedPreconditionError("the keys are restored, but not " +
                                              absl::StrJoin(done->failed_steps(), "; nor "))};
}

void ListOmissions(const backup::Manifest& saved, bool records, client::AnyStore* stores) {
  const v1::ShowAccessResponse& access = saved.access();
  if (!records && access.users_size() + access.roles_size() + access.quotas_size() != 0)
    PrintBackupNote("not restored: users, roles, quotas and settings; see restore --only");
  if (access.enabled() && !backup::FetchAccess(stores).value_or(v1::ShowAccessResponse()).enabled())
    PrintBackupNote(
        "not restored: the backup's cluster had authentication enabled, and here every client has "
        "all permissions until kvctl auth enable");
  const auto live = ListSchedules(stores).value_or(v1::ListSchedulesResponse());
  for (const v1::BackupSchedule& schedule : MissingSchedules(saved, live))
    PrintBackupNote(absl::StrCat("not restored: backup schedule ", Escape(schedule.target()), " ",
                                 ScheduleText(schedule)));
  if (records && saved.schedules().empty() && !backup::IsLocal(saved) && live.schedules().empty())
    PrintBackupNote("this cluster makes no backups: see kvctl backup schedule");
}

}  // namespace kvd::kvctl
