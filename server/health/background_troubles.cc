#include "server/health/background_troubles.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/timestamp_text.h"
#include "server/health/schedule_troubles.h"

namespace kvd::health {
namespace {

using BackupDirectory = v1::BackupList::Directory;

uint64_t SecondsSince(Timestamp then, Timestamp now) {
  return (MillisOf(now) - std::min(MillisOf(now), MillisOf(then))) / 1000;
}

std::string LastGoodText(uint64_t timestamp, Timestamp now) {
  if (timestamp == 0) return "no backup has completed";
  return absl::StrCat("the last successful backup is ", SecondsSince(Timestamp(timestamp), now),
                      " s old");
}

void AddBackup(const BackupDirectory& backup, Timestamp now, uint64_t stall_s,
               std::vector<Trouble>* out) {
  const v1::BackupReport& report = backup.report();
  auto add = [&](TroubleKind kind, const std::string& what) {
    out->push_back(MakeTrouble(kind, {.name = report.directory()},
                               absl::StrCat("the backup to ", report.directory(), " ", what, "; ",
                                            LastGoodText(backup.last_good(), now), " there")));
  };
  bool running = report.state() == v1::BackupReport::RUNNING;
  uint64_t silent_s = SecondsSince(Timestamp(backup.reported()), now);
  if (running && silent_s >= stall_s) {
    add(TroubleKind::kBackupStalled,
        absl::StrCat("has made no progress for ", silent_s, " s, after ", report.rows(), " rows"));
  } else if (!backup.error().empty()) {
    add(TroubleKind::kBackupFailed, "has failed: " + backup.error());
  } else if (!running && report.interval_s() != 0 && silent_s >= report.interval_s() + stall_s) {
    add(TroubleKind::kBackupOverdue, absl::StrCat("is due every ", report.interval_s(),
                                                  " s, and has not run for ", silent_s, " s"));
  }
}

v1::ListTroublesResponse::Age AgeOf(const std::string& name, Timestamp then, Timestamp now) {
  v1::ListTroublesResponse::Age age;
  age.set_name(name);
  age.set_seconds(SecondsSince(then, now));
  age.set_timestamp(then.value());
  return age;
}

// Of clients and of schedules. Its timestamp is 0 if there is none.
v1::ListTroublesResponse::Age LastBackup(const BackgroundView& view) {
  const v1::BackupReport& reported = view.backups.last_good();
  auto last = AgeOf(reported.directory(), Timestamp(reported.timestamp()), view.now);
  for (const v1::BackupScheduleStatus& status : view.schedules.schedules()) {
    if (status.restorable() > last.timestamp())
      last = AgeOf(status.schedule().target(), Timestamp(status.restorable()), view.now);
  }
  return last;
}

void AddBackupAge(const BackgroundView& view, uint64_t age_max_s, std::vector<Trouble>* out) {
  uint64_t last = LastBackup(view).timestamp();
  if (age_max_s == 0 || SecondsSince(Timestamp(last), view.now) < age_max_s) return;
  out->push_back(MakeTrouble(
      TroubleKind::kBackupOverdue, {},
      absl::StrCat(LastGoodText(last, view.now), ", and backup-age-max-s is ", age_max_s)));
}

void AddJobs(const BackgroundView& view, uint64_t stall_s, std::vector<Trouble>* out) {
  for (const BackgroundView::FailedJob& job : view.failed_jobs) {
    out->push_back(MakeTrouble(TroubleKind::kStandingJobFailed, {.name = absl::StrCat(job.id)},
                               absl::StrCat("continuous job ", job.id, " no longer updates ",
                                            Printable(job.prefix), ": ", job.reason)));
  }
  for (const BackgroundView::StandingJob& job : view.standing_jobs) {
    // If the input keeps changing, the output of a healthy job is up to two runs old.
    uint64_t age_s = SecondsSince(job.current, view.now);
    if (age_s < stall_s + 4 * job.took_ms / 1000) continue;
    out->push_back(MakeTrouble(TroubleKind::kStandingJobBehind, {.name = absl::StrCat(job.id)},
                               absl::StrCat("the output of continuous job ", job.id, " is ", age_s,
                                            " s old, and its last run took ", job.took_ms, " ms")));
  }
}

void AddWaitingJobs(const BackgroundView::WaitingJobs& jobs, uint64_t stall_s,
                    std::vector<Trouble>* out) {
  constexpr uint64_t kWaitSecondsMax = 60;
  if (jobs.longest_s < std::min(stall_s, kWaitSecondsMax)) return;
  out->push_back(MakeTrouble(
      TroubleKind::kJobsWaiting, {},
      absl::StrCat("job ", jobs.longest_id, " has been waiting to run for ", jobs.longest_s, " s",
                   jobs.count > 1 ? absl::StrCat("; ", jobs.count, " jobs are waiting") : "")));
}

// Describes a store whose data has used up four fifths of the space that is available to it. Empty
// if there is none.
std::string NearlyFullStore(const ClusterView& cluster) {
  for (const auto& [id, store] : cluster.state->stores()) {
    const shardctrler::StoreReport* report = cluster.load->Find(id);
    if (report == nullptr || report->disk_size == 0) continue;
    uint64_t bytes = 0;
    for (GroupId group : cluster.state->group_table().On(id))
      bytes += cluster.load->Of(group).bytes;
    if (!report->disk_low && report->disk_free >= bytes / 4) continue;
    return absl::StrCat("store ", id.value(), " has only ", report->disk_free >> 20, " MiB free");
  }
  return "";
}

void AddPins(const BackgroundView& view, const ClusterView& cluster, std::vector<Trouble>* out) {
  if (view.pins.empty()) return;
  uint64_t age_max_s = cluster.state->settings()[shardctrler::Setting::kPinAgeSecondsMax];
  std::string full = NearlyFullStore(cluster);
  for (const BackgroundView::Pin& pin : view.pins) {
    uint64_t age_s = SecondsSince(pin.from, view.now);
    if (!pin.blocks || (age_s < age_max_s && full.empty())) continue;
    out->push_back(MakeTrouble(
        TroubleKind::kPinHoldsHistory, {.name = pin.name},
        absl::StrCat("pin ", Printable(pin.name), " keeps ", age_s, " s of history, and ",
                     full.empty() ? absl::StrCat("pin-age-max-s is ", age_max_s) : full)));
  }
}

}  // namespace

std::vector<Trouble> TroublesOf(const BackgroundView& view, const ClusterView& cluster) {
  const shardctrler::Settings& settings = cluster.state->settings();
  uint64_t stall_s = settings[shardctrler::Setting::kBackgroundStallSeconds];
  std::vector<Trouble> out = TroublesOf(view.schedules, stall_s);
  AddJobs(view, stall_s, &out);
  AddWaitingJobs(view.waiting_jobs, stall_s, &out);
  for (const BackupDirectory& backup : view.backups.directories())
    AddBackup(backup, view.now, stall_s, &out);
  AddBackupAge(view, settings[shardctrler::Setting::kBackupAgeSecondsMax], &out);
  AddPins(view, cluster, &out);
  if (view.safe_point > view.undo_from) {
    out.push_back(
        MakeTrouble(TroubleKind::kUndoWindowEnded, {},
                    absl::StrCat("the bulk changes from ", TimeText(view.undo_from), " to ",
                                 TimeText(view.safe_point), " can no longer be undone")));
  }
  return out;
}

void FillAges(const BackgroundView& view, v1::ListTroublesResponse* out) {
  if (auto last = LastBackup(view); last.timestamp() != 0) *out->mutable_last_backup() = last;
  if (const auto& last = view.schedules.last_verification(); last.finished() != 0) {
    *out->mutable_last_verification() = AgeOf(last.target(), Timestamp(last.finished()), view.now);
    out->set_verification_error(last.error());
  }
  auto oldest = std::min_element(view.pins.begin(), view.pins.end(),
                                 [](const auto& a, const auto& b) { return a.from < b.from; });
  if (oldest != view.pins.end())
    *out->mutable_oldest_pin() = AgeOf(oldest->name, oldest->from, view.now);
}

}  // namespace kvd::health
