// The state that the parts of one replica share. Lives on the host's loop.
#pragma once

#include <memory>

#include "proto/types/error.h"
#include "raft/host/replica/host_context.h"
#include "raft/host/replica/log_size.h"

namespace kvd::raft {

struct ReplicaState {
  // Includes this replica in the host's next turn.
  void Schedule() {
    if (!std::exchange(dirty, true)) host.dirty.push_back(id);
    host.RequestTurn();
  }
  StoreId LeaderStore() const {
    return stopped || !core->leader() ? StoreId() : core->configuration().StoreOf(core->leader());
  }
  absl::Status NotLeader() const { return NotLeaderError(id, LeaderStore(), ""); }
  uint64_t RetainedBytes() const {
    return log_size.BytesBetween(core->log().retained_start(), core->log().start());
  }
  bool Responds(const Progress& progress) const {
    return progress.last_contact + 3 * options.core.election_timeout_min > loop->Now();
  }
  DiskState DiskOfPeer(ReplicaId peer) const {
    return stores.DiskOf(core->configuration().StoreOf(peer));
  }

  HostContext& host;
  Loop* const loop = host.loop;
  const HostOptions& options = host.options;
  const StoreStatus& stores = host.stores;
  const GroupId id;
  StateMachine* const state_machine;
  std::unique_ptr<Core> core;
  LogSize log_size;
  bool dirty = false;
  bool stopped = false;  // the replica is about to be destroyed
  bool tombstone_written = false;
  // The state is damaged: nothing is applied any more, while the log goes on.
  bool halted = false;
  // A snapshot is being installed, which may take seconds: nothing else may touch the core.
  bool installing = false;
  ReplicaId snapshot_leader;  // to follow after the installation; 0: unknown
};

}  // namespace kvd::raft
