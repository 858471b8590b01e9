// The snapshots that one replica sends to followers that need compacted entries.
#pragma once

#include <map>
#include <memory>

#include "raft/host/replica/replica_state.h"

namespace kvd::raft {

class OutgoingSnapshots {
 public:
  using Senders = std::map<ReplicaId, std::unique_ptr<SnapshotSender>>;

  explicit OutgoingSnapshots(ReplicaState* replica) : replica_(*replica) {}

  void Start(ReplicaId to);
  void OnAck(const SnapshotAck& ack);
  // Stops all transfers without notifying the core.
  void Cancel() { senders_.clear(); }
  // Adds the bytes sent since the last call to the host's counters.
  void CountBytes();
  // See Host. In a `degraded` group, a snapshot for a learner is a repair too.
  void AddCopyDemand(bool degraded, CopyDemand* demand) const;
  void Pace(bool degraded, uint64_t repair, uint64_t balance);
  const Senders& senders() const { return senders_; }

 private:
  bool IsRepair(bool degraded, ReplicaId receiver) const {
    return degraded || replica_.core->configuration().IsVoter(receiver);
  }

  ReplicaState& replica_;
  Senders senders_;
};

}  // namespace kvd::raft
