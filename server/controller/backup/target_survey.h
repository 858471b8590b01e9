// Has a store survey a schedule's target periodically, and after its chains have changed. Keeps the
// result in memory. Lives on the store's loop.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "server/cluster/records/schedule_machine.h"
#include "server/cluster/routing/task_call.h"
#include "server/controller/backup/cluster_facts.h"

namespace kvd::node {

class TargetSurvey {
 public:
  // Both outlive it.
  TargetSurvey(Loop* loop, GroupCaller* caller) : loop_(loop), caller_(caller) {}

  // Several times a second.
  void Tick(const ScheduleRecord& record, const ClusterFacts& facts);
  // Starts again with the next tick.
  void Refresh();
  // The last result, extended by the backups since. Empty if no store can read the target.
  std::optional<v1::RestorableWindow> Window(const ScheduleRecord& record) const;
  // The newest chain with a defect, once after each survey; 0 if there is none or it is archived.
  uint64_t TakeDefectiveChain() { return std::exchange(defective_chain_, 0); }

 private:
  // Prefers the stores that have not refused the survey.
  StoreId ChooseStore(const ClusterFacts& facts);

  Loop* const loop_;
  GroupCaller* const caller_;
  BackupTaskCall call_;
  MonotonicTime due_ = kLongAgo;
  std::string surveyed_;  // identifies the record's chains at the last survey
  std::optional<v1::RestorableWindow> window_;
  // Since the last result: the stores that lack the target or its key, and the last cause.
  std::set<StoreId> refusing_;
  std::string refusal_;
  bool unreadable_ = false;  // all responding stores are among them
  uint64_t defective_chain_ = 0;
};

}  // namespace kvd::node
