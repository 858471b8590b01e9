// The controller leader's part in making background work visible: logs the reports of backups and
// the failures of standing jobs, and gives health its view of them and of pins. Lives on the
// store's loop.
#pragma once

#include <vector>

#include "mapreduce/coordinator/port.h"
#include "server/cluster/records/background_machine.h"
#include "server/cluster/records/pins.h"
#include "server/cluster/routing/store_caller.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/role/machine_log.h"
#include "server/health/background_troubles.h"

namespace kvd::node {

class BackgroundRole : public LeaderRole {
 public:
  // The state machines of the controller's group.
  struct Machines {
    const BackgroundMachine* background;
    const PinMachine* pins;
    const jobs::State* jobs;
    const shardctrler::State* cluster;
  };

  // All given outlive it.
  BackgroundRole(Loop* loop, shard::DataGroup* group, const Machines& machines)
      : loop_(loop), group_(group), machines_(machines), log_(loop, group, machines.cluster) {}

  // Several times a second.
  void Tick() override;
  // A group would raise its safe point to `safe_point` if no pin prevented that.
  void NoteWanted(Timestamp safe_point);

  // The functions below require that the group is ready.

  // Records the report, and responds with all backups. FAILED_PRECONDITION below version 8.
  void HandleBackup(const v1::PinRequest& request, const StoreDone& done);
  // Whether the job is a standing job that has failed, dismissed or not.
  bool HasFailed(jobs::JobId id) const;
  // Stops reporting the job, and responds as CancelJob does. Requires: HasFailed(id).
  void DismissJob(jobs::JobId id, const StoreDone& done);
  // These two implement the functions of jobs::Port that have the same names.
  std::vector<jobs::EndedView> EndedViews() const;
  bool HasUnrecordedFailure(const std::string& prefix) const;
  health::BackgroundView View() const;

 private:
  // Failed standing jobs that were not dismissed, from the record and from the job history.
  std::vector<internal::v1::FailedJob> FailedJobs() const;
  // Whether a later continuous job has the same prefix, and has replaced the job's rows if any.
  bool IsReplaced(const internal::v1::FailedJob& job) const;
  // The job history is bounded, so a failure, and its replacement, must be recorded to outlast it.
  std::vector<internal::v1::FailedJob> UnrecordedFailures() const;
  void Propose(const internal::v1::BackgroundCommand& command, const MachineLog::Done& done);

  Loop* const loop_;
  shard::DataGroup* const group_;
  const Machines machines_;
  Timestamp wanted_;
  // A pin of all history has timestamp 0 until the first safe point is granted. Its age counts from
  // the time at which this replica first saw one as leader; 0: there is none.
  Timestamp pinned_at_zero_;
  MonotonicTime next_check_ = kLongAgo;
  MachineLog log_;
};

}  // namespace kvd::node
