// The controller leader's part in backup schedules: handles their requests, and runs a driver for
// each. Lives on the store's loop.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "server/controller/backup/controller_facts.h"
#include "server/controller/backup/schedule_driver.h"
#include "server/controller/role/leader_role.h"

namespace kvd::node {

class ScheduleRole : public LeaderRole {
 public:
  // All outlive the role.
  struct Sources {
    Loop* loop;
    shard::DataGroup* group;  // the controller's
    GroupCaller* caller;
    const ScheduleMachine* machine;
    ControllerFacts::Sources facts;
    std::function<void(const std::string&)> warn;  // for the store's log
    std::function<void(Timestamp)> note_issued;
  };
  explicit ScheduleRole(const Sources& sources);

  // Several times a second.
  void Tick() override;
  // A group would raise its safe point to `safe_point` if no pin prevented that.
  void NoteWanted(Timestamp safe_point) { facts_.wanted = std::max(facts_.wanted, safe_point); }

  // The functions below require that the group is ready.

  // FAILED_PRECONDITION below cluster version 13.
  void Handle(const internal::v1::ScheduleRequest& parsed, const StoreDone& done);
  v1::ListSchedulesResponse List() const;
  // The highest safe point that the schedules allow.
  Timestamp HighestSafePoint() const;
  // Refreshes them if necessary.
  const ClusterFacts& Facts();
  // FAILED_PRECONDITION while a restore of the whole cluster is incomplete.
  absl::Status CheckIsRestored();

 private:
  // Makes the drivers agree with the term and the logged records.
  void UpdateDrivers();
  void Change(const v1::ChangeScheduleRequest& request, const StoreDone& done);
  // The driver that records a request for `target`; a new one if the request can create a schedule.
  absl::StatusOr<ScheduleDriver*> DriverFor(const v1::ChangeScheduleRequest& request,
                                            std::string target);
  // Scripts that name a new target for each backup leave a record each time.
  void RemoveOldestIdle();

  Loop* const loop_;
  shard::DataGroup* const group_;
  const ScheduleMachine* const machine_;
  const shardctrler::State* const cluster_;
  const std::function<void(Timestamp)> note_issued_;
  ControllerFacts facts_;
  MonotonicTime next_refresh_ = kLongAgo;
  MachineLog log_;
  const ScheduleDriver::Context context_;
  Term term_;                                      // of the drivers
  std::map<std::string, ScheduleDriver> drivers_;  // by target
};

}  // namespace kvd::node
