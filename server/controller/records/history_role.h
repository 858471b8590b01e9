// The controller leader's part in the history record: logs marks and forks, and hands the record to
// the stores. Lives on the store's loop.
#pragma once

#include "kvd/internal/v1/store.pb.h"
#include "server/cluster/records/history_machine.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/role/machine_log.h"

namespace kvd::node {

class HistoryRole : public LeaderRole {
 public:
  // All given outlive it.
  HistoryRole(Loop* loop, shard::DataGroup* group, const HistoryMachine* machine,
              const shardctrler::State* cluster)
      : loop_(loop),
        group_(group),
        machine_(machine),
        cluster_(cluster),
        log_(loop, group, cluster) {}

  // Several times a second.
  void Tick() override;
  const HistoryMachine& machine() const { return *machine_; }

  // Records the recoveries that a store reports. Removes each from the report until its fork is in
  // the log, because the store stops reporting it once the controller has adopted the new members.
  void TakeReport(internal::v1::ReportRequest* report);
  // ReportResponse.history.
  std::string Describe() const;
  bool IsEnabled() const;
  // Logs a mark, whatever else is in flight. Requires: IsEnabled().
  void Mark(internal::v1::HistoryCommand command, MachineLog::Done done);

 private:
  bool HasMarkedTerm() const { return marked_term_ == group_->term(); }
  void RecordRestartedGroups();
  // Does nothing while another command is in flight.
  void Propose(internal::v1::HistoryCommand command);

  Loop* const loop_;
  shard::DataGroup* const group_;
  const HistoryMachine* const machine_;
  const shardctrler::State* const cluster_;
  Term marked_term_;
  bool proposing_ = false;
  MonotonicTime next_mark_ = kLongAgo;
  Timestamp restarts_recorded_;  // the controller's time of the last recovery that was examined
  MachineLog log_;               // last: its destructor calls back, with errors
};

}  // namespace kvd::node
