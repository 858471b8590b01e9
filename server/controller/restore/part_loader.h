// Has the stores stage the parts of a restore, in one round of its bulk change. Lives on the
// store's loop.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "server/cluster/records/restore_machine.h"
#include "server/cluster/routing/task_call.h"
#include "server/controller/backup/cluster_facts.h"

namespace kvd::node {

struct RestoreContext {
  Loop* loop;
  GroupCaller* caller;
  std::function<const ClusterFacts&()> facts;
};

class PartLoader {
 public:
  // Both outlive it. It marks the record's parts as done.
  PartLoader(const RestoreContext* context, RestoreRecord* record)
      : context_(*context), record_(*record), slots_(static_cast<size_t>(record->parts_size())) {}

  // Several times a second.
  void Tick();
  // A failure that further attempts would repeat.
  const absl::Status& failure() const { return failure_; }
  // The last failure of a part that is not done.
  absl::Status problem() const;

 private:
  struct Slot {
    BackupTaskCall call;
    StoreId store;
    absl::Status error;
    size_t failures = 0;  // in a row, with the same code
    MonotonicTime failing_since = kLongAgo;
    MonotonicTime retry_at = kLongAgo;
  };

  // 0 if all suitable stores are busy.
  StoreId ChooseStore(const ClusterFacts& facts) const;
  void OnOutcome(size_t part, const BackupTaskOutcome& outcome);

  const RestoreContext& context_;
  RestoreRecord& record_;
  std::vector<Slot> slots_;  // by part
  std::map<StoreId, MonotonicTime> failed_at_;
  absl::Status failure_;
};

}  // namespace kvd::node
