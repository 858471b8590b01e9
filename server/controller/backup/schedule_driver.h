// Runs one backup schedule on the controller's leader: logs the changes of its record, and sends
// the tasks that the logged record calls for to the stores. A new leader makes a new driver, which
// repeats at most the tasks that were running. Lives on the store's loop.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/routing/group_caller.h"
#include "server/controller/backup/schedule_tasks.h"
#include "server/controller/backup/store_checks.h"
#include "server/controller/backup/target_survey.h"
#include "server/controller/role/machine_log.h"

namespace kvd::node {

class ScheduleDriver {
 public:
  // All outlive the driver.
  struct Context {
    Loop* loop;
    GroupCaller* caller;
    MachineLog* log;
    // Returns current facts.
    std::function<const ClusterFacts&()> facts;
    std::function<void(const std::string&)> warn;
  };
  struct Failure {
    std::string message;  // empty: there is none
    Duration duration{0};
  };

  ScheduleDriver(const Context* context, ScheduleRecord record)
      : context_(*context), record_(std::move(record)), warned_at_(record_.abandoned_at()) {}
  // Waiting changes end with UNAVAILABLE.
  ~ScheduleDriver();
  ScheduleDriver(const ScheduleDriver&) = delete;
  ScheduleDriver& operator=(const ScheduleDriver&) = delete;

  // Several times a second.
  void Tick();
  // Calls `done` when the changed record is logged.
  void Change(const std::function<void(ScheduleRecord*)>& change, MachineLog::Done done);

  // With the changes that are not logged yet.
  const ScheduleRecord& record() const { return record_; }
  // The record was removed, or could not be logged: the driver has to be replaced.
  bool ended() const { return ended_; }
  // The failure that has lasted longest; with `of_backups`, among the tasks that make backups.
  Failure LongestFailure(bool of_backups) const;
  const StoreChecks& store_checks() const { return store_checks_; }
  const TargetSurvey& survey() const { return survey_; }

 private:
  // The attempts at one task.
  struct Slot {
    BackupTaskCall call;  // the running attempt, if any
    StoreId store;
    int failures = 0;  // in a row, with the same code
    absl::Status error;
    MonotonicTime failing_since = kLongAgo;
    // Until the last failure: the running attempt may be long, and succeed.
    Duration failing_for{0};
    MonotonicTime retry_at = kLongAgo;
  };

  void Advance(const ClusterFacts& facts);
  void Log();
  // Forgets the tasks that the record no longer calls for.
  void UpdateSlots(const ClusterFacts& facts);
  // 0 if the suitable stores are busy.
  StoreId ChooseStore(const BackupTaskKey& key, const ClusterFacts& facts) const;
  void OnResponse(const BackupTaskKey& key, const BackupTaskOutcome& outcome);
  void OnFailure(const BackupTaskKey& key, const absl::Status& status);

  const Context& context_;
  ScheduleRecord record_;
  bool changed_ = false;  // since the last proposal
  bool logging_ = false;
  bool ended_ = false;
  std::vector<MachineLog::Done> waiting_;  // for the next proposal
  std::map<BackupTaskKey, Slot> slots_;
  std::map<StoreId, MonotonicTime> failed_at_;
  StoreChecks store_checks_{context_.loop, context_.caller};
  TargetSurvey survey_{context_.loop, context_.caller};
  MonotonicTime next_retention_check_ = kLongAgo;
  MonotonicTime backup_began_ = context_.loop->Now();
  uint64_t warned_at_;  // the last `abandoned_at` that the log has
  Lifetime lifetime_;
};

}  // namespace kvd::node
