// The tasks that the record of a schedule calls for, and the effects of their outcomes. Pure.
#pragma once

#include <compare>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/records/schedule_machine.h"
#include "server/controller/backup/cluster_facts.h"

namespace kvd::node {

// Names a task of a record. A task on a part is repeated until the part is done.
struct BackupTaskKey {
  enum Kind : uint8_t {
    kPrepare,
    kCopy,
    kCommit,
    kHashCluster,
    kHashChain,
    kSaveHashes,
    kFindExpired,
    kPrune,
  };
  Kind kind = kPrepare;
  uint64_t chain = 0;
  uint64_t timestamp = 0;  // of the backup, or at which the verification began
  int part = 0;

  bool makes_backup() const { return kind <= kCommit; }
  auto operator<=>(const BackupTaskKey&) const = default;
};

// Sorted. `checks_retention`: it is time to look for expired chains.
std::vector<BackupTaskKey> TasksOf(const ScheduleRecord& record, const ClusterFacts& facts,
                                   bool checks_retention);

// The functions below require that `key` is one of TasksOf(record).

// The key at which the task begins to read the cluster; nothing if it only accesses the target.
std::optional<std::string> FirstKeyOf(const ScheduleRecord& record, const BackupTaskKey& key);
// Without an ID.
internal::v1::BackupTask MakeBackupTask(const ScheduleRecord& record, const ClusterFacts& facts,
                                        const BackupTaskKey& key);
// Both return whether the record has changed.
bool TakeTaskResult(const BackupTaskKey& key, const internal::v1::BackupTaskResult& result,
                    Timestamp now, ScheduleRecord* record);
// For a failure that has repeated itself: ends the chain or the verification if a retry is futile.
bool TakeTaskFailure(const BackupTaskKey& key, const absl::Status& failure, Timestamp now,
                     ScheduleRecord* record);

}  // namespace kvd::node
