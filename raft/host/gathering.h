// Starts the next rounds of all groups of a store together, so that they share messages and syncs.
// A client of one group often returns with a command for another, so only the sum of the expected
// commands counts. Gathering ends when they have arrived, or at the first group's deadline.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "absl/container/btree_set.h"
#include "proto/foundation/runtime/mutex.h"
#include "raft/host/replica/host_context.h"
#include "raft/host/replica_table.h"

namespace kvd::raft {

// The sums over the hosts of a store. Thread-safe; a host uses it once in a turn.
class StoreGathering {
 public:
  // Only the host with the earliest deadline needs a timer.
  enum class Step { kEnd, kWait, kWaitWithTimer };

  // `wake` must cause a turn of the host, from any thread. Requires: no loop runs yet.
  size_t AddHost(Task wake);
  // Replaces a host's share, which is empty if none of its groups gathers.
  Step Update(size_t host, std::optional<GatherState> share, MonotonicTime now);
  // Returns the new number of pending proposals in the store.
  int64_t AddProposals(int64_t change) { return proposals_ += change; }

 private:
  struct Share {
    std::optional<GatherState> state;
    bool ended = false;  // by another host
  };

  std::vector<Task> wakes_;
  std::atomic<int64_t> proposals_ = 0;
  Mutex mutex_;
  std::vector<Share> shares_ ABSL_GUARDED_BY(mutex_);
};

// The part of one host. Lives on its loop.
class HostGathering {
 public:
  HostGathering(HostContext* host, const ReplicaTable* replicas, StoreGathering* store);

  // Call before a turn. Adds the groups whose wait ends to that turn.
  void Update();
  // Whether this host has pending proposals, and the store so few that their latency matters more
  // than their cost.
  bool IsLatencyBound();

 private:
  // Also brings groups_ up to date.
  std::optional<GatherState> Sum();

  HostContext& host_;
  const ReplicaTable& replicas_;
  StoreGathering& store_;
  const size_t number_;
  absl::btree_set<GroupId> groups_;  // that gather
  std::unique_ptr<Timer> timer_;
  int64_t proposals_ = 0;  // as known to the store
};

}  // namespace kvd::raft
