#include "server/health/schedule_troubles.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/timestamp_text.h"

namespace kvd::health {
namespace {

Trouble TroubleOfRestore(const v1::IncompleteRestore& restore) {
  const char* state =
      restore.error().empty()
          ? (restore.running() ? "is running" : "is running in kvctl, or was interrupted")
          : (restore.running() ? "is delayed: " : "has failed: ");
  return MakeTrouble(
      TroubleKind::kRestoreIncomplete, {.name = restore.target()},
      absl::StrCat("the restore of the cluster from ", restore.target(), ", which began at ",
                   TimeText(Timestamp(restore.began())), ", ", state, restore.error()));
}

}  // namespace

std::vector<Trouble> TroublesOf(const v1::ListSchedulesResponse& schedules, uint64_t stall_s) {
  // A fail-over, or a restart of the target, takes less.
  constexpr uint64_t kFailingSecondsMin = 10;
  std::vector<Trouble> out;
  if (schedules.has_incomplete_restore())
    out.push_back(TroubleOfRestore(schedules.incomplete_restore()));
  for (const v1::BackupScheduleStatus& status : schedules.schedules()) {
    const v1::BackupSchedule& schedule = status.schedule();
    const Timestamp restorable(status.restorable());
    auto add = [&](TroubleKind kind, const std::string& what) {
      out.push_back(MakeTrouble(
          kind, {.name = schedule.target()},
          absl::StrCat("the backup to ", schedule.target(), " ", what, "; ",
                       restorable ? "the newest restorable time is " + TimeText(restorable)
                                  : "nothing can be restored from it yet")));
    };
    uint64_t now_ms = MillisOf(Timestamp(schedules.now()));
    uint64_t age_s = (now_ms - std::min(now_ms, MillisOf(restorable))) / 1000;
    if (schedule.paused()) {
      out.push_back(MakeTrouble(TroubleKind::kBackupPaused, {.name = schedule.target()},
                                absl::StrCat("the schedule of ", schedule.target(), " is paused")));
    } else if (!status.error().empty() && status.failing_s() >= kFailingSecondsMin) {
      add(TroubleKind::kBackupFailed,
          absl::StrCat("has been failing for ", status.failing_s(), " s: ", status.error()));
    } else if (!status.store_errors().empty()) {
      add(TroubleKind::kBackupFailed, "fails at a store: " + status.store_errors(0));
    } else if (schedule.every_s() != 0 && restorable && age_s >= schedule.every_s() + stall_s) {
      add(TroubleKind::kBackupOverdue,
          absl::StrCat("is due every ", schedule.every_s(), " s, and is ", age_s, " s old"));
    }
    if (!status.verification().error().empty()) {
      add(TroubleKind::kBackupVerificationFailed,
          "has failed its verification: " + status.verification().error());
    } else if (status.chain() == 0 && status.abandoned_at() > status.last_full()) {
      add(TroubleKind::kBackupChainAbandoned,
          "has abandoned its chain: " + status.abandoned_reason());
    }
    const auto& defects = status.window().defects();
    auto defect = std::find_if(defects.rbegin(), defects.rend(),
                               [](const auto& one) { return !one.archived(); });
    if (defect != defects.rend() && status.verification().error().empty()) {
      out.push_back(
          MakeTrouble(TroubleKind::kBackupUnrestorable, {.name = schedule.target()},
                      absl::StrCat("the chain that began at ", TimeText(Timestamp(defect->chain())),
                                   " cannot be restored completely: ", defect->error())));
    }
    if (schedules.encrypted_at_rest() && schedule.every_s() != 0 && restorable &&
        !status.encrypted())
      add(TroubleKind::kBackupUnencrypted, "is not encrypted");
  }
  return out;
}

}  // namespace kvd::health
