// Lines in the log about disks, leaders and operations that have changed, looked at once a second:
// a state that came and went in between is not told, an election shows in the term. Lives on the
// loop.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "proto/types/disk_state.h"
#include "server/cluster/routing/routing.h"
#include "server/daemon/monitoring/host_view.h"
#include "server/storage/engine/disk_guard.h"
#include "shardctrler/state/state.h"

namespace kvd::server {

// Thread-safe.
void LogCopyEnd(const raft::CopyProgress& copy, bool finished);
void LogElection(GroupId group, Term term, const raft::ElectionCause& cause);

class StatusLog {
 public:
  explicit StatusLog(StoreId self) : self_(self) {}

  // Disks of all stores, as `host` has heard; of this store's own `guard` knows more.
  void NoteDisks(const client::Routing& routing, const raft::HostSet& host,
                 const storage::DiskGuard& guard);
  // `wait`: see HostSet::SyncWait.
  void NoteSyncWait(MonotonicTime now, Duration wait);
  // Of all groups that are here.
  void NoteLeaders(const std::vector<GroupView>& groups);
  // Moves, splits and repairs, on a store with a replica of the controller. Leaves out those that
  // were over at the first call.
  void NoteOperations(const shardctrler::State& cluster);
  // Logs each copy after its first second, and then every ten seconds.
  void NoteCopies(const std::vector<raft::CopyProgress>& copies);

 private:
  const StoreId self_;
  // As they were logged last.
  std::map<std::string, int64_t> copies_;  // their ages, in intervals
  std::map<StoreId, DiskState> disks_;
  std::optional<MonotonicTime> disk_paused_at_;
  std::map<GroupId, std::pair<StoreId, Term>> leaders_;
  std::optional<std::map<OperationId, shardctrler::Phase>> phases_;
};

}  // namespace kvd::server
