// Has each store in turn check a schedule's target and its own key. Backups avoid a store that
// fails, so nothing else would show its misconfiguration before a restore needs it. Lives on the
// store's loop.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "server/cluster/records/schedule_machine.h"
#include "server/cluster/routing/task_call.h"
#include "server/controller/backup/cluster_facts.h"

namespace kvd::node {

class StoreChecks {
 public:
  // Both outlive it.
  StoreChecks(Loop* loop, GroupCaller* caller) : loop_(loop), caller_(caller) {}

  // Several times a second. Starts at most one check.
  void Tick(const ScheduleRecord& record, const ClusterFacts& facts);
  // Of the stores whose last two checks have failed.
  std::vector<std::string> Errors() const;

 private:
  struct Checked {
    BackupTaskCall running = nullptr;
    MonotonicTime at = kLongAgo;
    int failures = 0;  // in a row
    std::string error;
  };

  Loop* const loop_;
  GroupCaller* const caller_;
  std::map<StoreId, Checked> stores_;
  MonotonicTime next_check_ = kLongAgo;
};

}  // namespace kvd::node
