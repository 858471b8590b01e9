// The objects that the parts of the StandbyRole share. They outlive the parts.
#pragma once

#include <functional>

#include "server/cluster/records/standby_machine.h"
#include "server/cluster/routing/group_caller.h"
#include "server/controller/backup/cluster_facts.h"
#include "server/controller/records/history_role.h"
#include "server/controller/standby/record_log.h"
#include "server/group/replica/primary_clock.h"

namespace kvd::node {

using StandbyLog = RecordLog<StandbyMachine, StandbyRecord>;
using InheritedLog = RecordLog<InheritedMachine, InheritedRecord>;

// The last error of work that is retried.
struct StandbyProblem {
  absl::Status error;
  MonotonicTime since = kLongAgo;

  void Note(const absl::Status& status, MonotonicTime now) {
    if (error.ok()) since = now;
    error = status;
  }
};

struct StandbyContext {
  Loop* loop;
  GroupCaller* caller;
  ClusterId cluster_id;
  const shardctrler::State* cluster;
  HistoryRole* history;
  std::function<const ClusterFacts&()> facts;
  // Groups accept this timestamp even if it is far ahead of their clocks.
  std::function<void(Timestamp)> note_issued;
  // Handles a request to the controller, even one that a standby refuses to its clients.
  std::function<void(const wire::StoreRequest&, const StoreDone&)> serve;
  // Whether authentication is enabled.
  std::function<bool()> authenticates;
  shard::PrimaryClock* primary_clock;  // the store's
  StandbyLog* log = nullptr;
  InheritedLog* inherited = nullptr;

  const StandbyRecord& record() const { return log->record(); }
};

}  // namespace kvd::node
