// Sends and replaces a replica's whole state. A snapshot is every pair of the group in engine
// order, in chunks. The pairs include the applied position, so they are installed in one step.
#pragma once

#include <memory>

#include "server/group/applier.h"
#include "server/group/maintenance/snapshot_installation.h"

namespace kvd::shard {

class Snapshots {
 public:
  Snapshots(ReplicaState* replica, Handlers* handlers, Applier* applier)
      : replica_(*replica),
        machine_(&handlers->machine),
        imports_(&handlers->shards.imports()),
        applier_(applier) {}

  // As in raft::StateMachine.
  absl::StatusOr<std::unique_ptr<raft::SnapshotReader>> Take();
  absl::StatusOr<std::unique_ptr<raft::SnapshotStage>> Stage();
  void Install(std::unique_ptr<raft::SnapshotStage> stage, const raft::SnapshotMeta& meta,
               ReplicaId replica, std::function<void(absl::Status)> done);
  absl::Status Wipe(ReplicaId replica);
  Index DurableIndex();
  uint64_t StateBytes();

  // Changes with each installation. Unique among the states of all replicas in the process.
  uint64_t state_version() const { return state_version_; }

 private:
  static uint64_t NewStateVersion();
  absl::Status TakeOver(SnapshotInstallation::Result& installed, const raft::SnapshotMeta& meta,
                        ReplicaId replica);

  ReplicaState& replica_;
  const MachineHandler* const machine_;
  ImportBuffer* const imports_;
  Applier* const applier_;
  uint64_t state_version_ = NewStateVersion();
  LookUp snapshot_look_up_;
  Index durable_index_;  // as last read
  LookUp durable_look_up_;
  uint64_t state_bytes_ = 0;  // as last read
  LookUp size_look_up_;
};

}  // namespace kvd::shard
