// Replaces the state of a replica by a staged snapshot. The state machine does this away from the
// loop: the loop's other groups are served meanwhile, while this one takes part in nothing. The log
// follows the state (two instances, no atomicity between them): a crash in between is repaired at
// the next start.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "raft/host/log_writer.h"

namespace kvd::raft {

class SnapshotInstaller {
 public:
  SnapshotInstaller(HostContext* host, const ReplicaTable* replicas, LogWriter* writer)
      : host_(*host), replicas_(*replicas), writer_(*writer) {}

  // Requires: the replica's core has begun the restore.
  void Install(StoreId from, const SnapshotChunk& last, std::unique_ptr<SnapshotStage> stage);
  // Responds to a chunk that arrives during an installation.
  void OnChunk(Replica& replica, StoreId from, const SnapshotChunk& chunk);
  void OnStopped(GroupId group);
  // Runs the task once nothing is written any more to the place of a group's state that was here.
  void AfterInstallation(GroupId group, Task task);

 private:
  // A snapshot that takes the place of a group's state. It goes on if the group is stopped.
  struct Installation {
    uint64_t snapshot_id = 0;
    uint64_t last_sequence = 0;
    bool abandoned = false;   // the group was stopped
    std::vector<Task> after;  // wait for the end of it
  };

  void OnStateInstalled(StoreId from, const SnapshotChunk& last, const absl::Status& installed);
  void KeepLog(Replica& replica, StoreId from, const SnapshotChunk& last);
  void ResetLog(const Core& core, StoreId from, const SnapshotChunk& last);

  HostContext& host_;
  const ReplicaTable& replicas_;
  LogWriter& writer_;
  std::map<GroupId, Installation> installations_;
};

}  // namespace kvd::raft
