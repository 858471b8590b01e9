// The linearizable reads of one replica: by lease, by ReadIndex, and on followers.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "raft/host/replica/replica_state.h"

namespace kvd::raft {

class PendingReads {
 public:
  explicit PendingReads(ReplicaState* replica) : replica_(*replica) {}

  // See Host.
  std::optional<ReadTicket> TryRead(ReadMode mode);
  void Read(ReadMode mode, ReadCallback&& read);
  std::optional<ReadTicket> TryFollowerRead() const;
  void FollowerRead(ReadCallback&& read);
  bool Confirm(const ReadTicket& ticket) const;
  bool empty() const { return index_reads_.empty() && waiting_reads_.empty(); }

  // Handles the reads that the core has confirmed or rejected.
  void OnOutput(const Output& output);
  // Runs the reads whose index is applied, and fails those that can no longer run here.
  void Finish();
  void FailAll();

 private:
  struct WaitingRead {
    ReadTicket ticket;
    ReadCallback read;
  };

  ReplicaState& replica_;
  std::map<uint64_t, ReadCallback> index_reads_;  // by ReadIndex id
  uint64_t next_read_id_ = 1;
  std::vector<WaitingRead> waiting_reads_;
};

}  // namespace kvd::raft
