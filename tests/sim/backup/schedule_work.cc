#include "tests/sim/backup/schedule_work.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "server/controller/backup/schedule_role.h"
#include "tests/sim/backup/schedule_calls.h"

namespace kvd::sim {

ScheduleWork::ScheduleWork(World* world, uint64_t seed)
    : world_(*world), random_(seed ^ 0xbac0b5), auditor_(world) {
  world_.targets().encrypted = random_.Chance(0.4);
  schedules_.push_back(DrawSchedule("s3://bucket/first"));
  if (random_.Chance(0.6)) return;
  v1::BackupSchedule& second = schedules_.emplace_back(DrawSchedule("file:///second"));
  if (random_.Chance(0.6)) return;
  second.set_every_s(0);
  second.set_keep_history_s(random_.Below(5));
}

v1::BackupSchedule ScheduleWork::DrawSchedule(const std::string& target) {
  v1::BackupSchedule schedule;
  schedule.set_target(target);
  schedule.set_every_s(random_.Chance(0.8) ? 1 : 2);
  schedule.set_full_every_s(random_.Chance(0.2) ? 1000 : random_.Between(2, 6));
  schedule.set_keep_s(random_.Chance(0.2) ? 0 : random_.Between(1, 5));
  schedule.set_verify_every_s(random_.Below(4));
  // A low rate makes steps small, so that faults fall between them.
  schedule.set_bytes_per_second(random_.Chance(0.5) ? 0 : random_.Between(4'000, 30'000));
  schedule.set_history_percent(10);
  return schedule;
}

void ScheduleWork::Set(const v1::BackupSchedule& schedule) {
  v1::ChangeScheduleRequest change;
  *change.mutable_set() = schedule;
  ChangeSchedule(world_, random_, change);
}

// Under heavy faults the cluster can take the whole run to accept a schedule.
void ScheduleWork::SetUp() {
  if (random_.Chance(0.8)) Set(schedules_.front());
}

void ScheduleWork::Start(bool faults) {
  Operate();
  if (!faults) return;
  TargetFaults& target = world_.targets().faults;
  if (random_.Chance(0.5)) target.failure = static_cast<double>(random_.Below(8)) / 100;
  if (random_.Chance(0.5)) target.lost_response = static_cast<double>(random_.Below(20)) / 100;
  if (random_.Chance(0.7)) ScheduleFault();
}

void ScheduleWork::Operate() {
  if (stopped_) return;
  world_.scheduler().After(milliseconds(random_.Between(100, 500)), [this] { Operate(); });
  for (const v1::BackupSchedule& schedule : schedules_) {
    internal::v1::ScheduleRequest request;
    if (auditor_.record(schedule.target()).revision() == 0 || random_.Chance(0.02)) {
      *request.mutable_change()->mutable_set() = schedule;
    } else if (random_.Chance(schedule.every_s() == 0 ? 0.2 : 0.04)) {
      v1::ChangeScheduleRequest::BackUp* back_up = request.mutable_change()->mutable_back_up();
      back_up->set_target(schedule.target());
      back_up->set_full(random_.Chance(0.3));
      back_up->set_keep_history_s(schedule.keep_history_s());
    } else if (random_.Chance(0.9)) {
      continue;
    }
    CallSchedules(world_, random_, request, [](const ScheduleResult&) {});
  }
}

void ScheduleWork::ScheduleFault() {
  world_.scheduler().After(milliseconds(random_.Between(500, 5000)), [this] {
    if (stopped_) return;
    ScheduleFault();
    const uint64_t pick = random_.Below(100);
    if (pick < 35) return StallWorkers();
    if (pick < 70) {
      auditor_.Corrupt(schedules_[random_.Below(schedules_.size())].target(), random_);
      return;
    }
    world_.targets().faults.outage = true;
    world_.scheduler().After(milliseconds(random_.Between(100, 7000)),
                             [this] { world_.targets().faults.outage = false; });
  });
}

void ScheduleWork::StallWorkers() {
  NodeStore& store = world_.AnyStoreThere(random_);
  if (!store.running()) return;
  NodeProcess& process = store.process();
  process.loop->Post([&process, duration = milliseconds(random_.Between(100, 6000))] {
    process.backups->Stall(duration);
  });
}

void ScheduleWork::Stop() {
  stopped_ = true;
  world_.targets().faults = {};
  world_.report().target_calls_failed += world_.targets().failed_calls();
}

void ScheduleWork::Finish() {
  for (const v1::BackupSchedule& schedule : schedules_) AwaitNewBackup(schedule);
  RemoveSchedules();
}

void ScheduleWork::AwaitNewBackup(const v1::BackupSchedule& schedule) {
  if (auditor_.record(schedule.target()).revision() == 0) Set(schedule);
  // After clock jumps a group can be far ahead of the controller, whose time can stand still.
  uint64_t wanted = std::max(ListSchedules(world_, random_).now(), auditor_.newest_entry().value());
  if (schedule.every_s() == 0) {
    v1::ChangeScheduleRequest change;
    change.mutable_back_up()->set_target(schedule.target());
    wanted = ChangeSchedule(world_, random_, change).requested();
  }
  auto complete = [&] { return auditor_.record(schedule.target()).restorable() >= wanted; };
  KVD_CHECK_MSG(
      world_.Await(complete, std::chrono::seconds(60)),
      absl::StrCat("no backup reaches ", wanted, ": ",
                   ListSchedules(world_, random_).ShortDebugString(), "; ",
                   auditor_.record(schedule.target()).ShortDebugString(), "; ", world_.Describe()));
}

void ScheduleWork::RemoveSchedules() {
  // A delayed request can create a schedule again.
  for (auto list = ListSchedules(world_, random_); !list.schedules().empty();
       list = ListSchedules(world_, random_)) {
    v1::ChangeScheduleRequest change;
    change.set_remove(list.schedules(0).schedule().target());
    ChangeSchedule(world_, random_, change);
  }
  auto unpinned = [this] {
    return world_.state() != nullptr &&
           world_.Leader()->node().schedules()->HighestSafePoint() == kTimestampMax;
  };
  KVD_CHECK_MSG(world_.Await(unpinned), "a removed schedule pins history; " + world_.Describe());
}

}  // namespace kvd::sim
