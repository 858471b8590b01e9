// Receives the chunks of a snapshot for one replica, and has the state machine stage them in order.
// The host installs the snapshot when it is complete.
#pragma once

#include <map>
#include <memory>

#include "raft/host/replica/replica_state.h"

namespace kvd::raft {

class IncomingSnapshot {
 public:
  explicit IncomingSnapshot(ReplicaState* replica) : replica_(*replica) {}

  // Requires: no snapshot is being installed.
  void OnChunk(StoreId from, SnapshotChunk chunk);
  void Acknowledge(StoreId to, const SnapshotChunk& chunk, uint64_t next, bool reject,
                   bool installed);
  bool in_progress() const { return receiving_.stage != nullptr; }
  void Drop() { receiving_ = {}; }
  // The files of an abandoned snapshot would occupy the disk until the next one arrives.
  void DropIfAbandoned(MonotonicTime now) {
    Duration timeout = 2 * replica_.options.snapshot.give_up_after;
    if (in_progress() && now - receiving_.progress_at > timeout) Drop();
  }

 private:
  struct Receiving {
    uint64_t snapshot_id = 0;
    uint64_t next = 0;    // chunk to be taken in
    uint64_t staged = 0;  // chunks that the state machine has taken in, all before this one
    std::unique_ptr<SnapshotStage> stage;
    ReplicaId from;
    Term term;  // of the leader that sends it; 0: of none
    MonotonicTime progress_at;
    std::map<uint64_t, SnapshotChunk> early;  // chunks that have overtaken `next`
  };

  void OnStaged(StoreId from, const SnapshotChunk& chunk, const absl::Status& staged);
  void OnComplete(StoreId from, SnapshotChunk last);
  void Decline(StoreId from, const SnapshotChunk& chunk);

  ReplicaState& replica_;
  Receiving receiving_;
};

}  // namespace kvd::raft
