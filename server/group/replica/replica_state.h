// The state of a replica that all parts of a data group share, with the operations that keep it
// consistent. Private to server/group. Lives on the group's loop.
#pragma once

#include <memory>

#include "proto/foundation/runtime/disk_reader.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/types/cluster_identity.h"
#include "server/group/apply/executor.h"
#include "server/group/maintenance/rebuilder.h"
#include "server/group/maintenance/verifier.h"
#include "server/group/replica/applied_times.h"
#include "server/group/replica/command_handler.h"
#include "server/group/replica/group_options.h"
#include "server/group/replica/primary_clock.h"
#include "server/group/replica/touched_keys.h"
#include "server/group/usage/quota_guard.h"
#include "server/storage/engine/disk_guard.h"
#include "server/storage/layers/layered_engine.h"
#include "server/storage/mvcc/sweeper.h"

namespace kvd::shard {

struct ReplicaState {
  // The engine and the events outlive it.
  ReplicaState(storage::Engine* engine_in, GroupId group_in, const DataGroupOptions& options_in,
               const GroupEvents* events_in, GroupMeta meta_in);

  bool damaged() const { return rebuilder != nullptr && !rebuilder->damage().empty(); }
  bool serves() const { return !halted && !installing; }
  // Leads, and has applied an entry of its term. A halted leader is not ready: its engine is behind
  // its clock and its locks.
  bool ready() const { return leads && serves() && meta.applied.term == term; }
  // Whether the engine is known to hold exactly the applied state.
  bool EngineIsCurrent() const { return serves() && !unwritten && !damaged(); }
  // Whether the next entry waits for the purge of the hidden versions.
  bool AwaitsPurge() const {
    return awaiting_purge == meta.applied.index + 1 && !meta.hidden.empty();
  }
  // Whether new keys expire by the expiry clock, not by timestamps.
  bool HasExpiringClock() const {
    return cluster_version >= kExpiryWriteClusterVersion || meta.expiring.millis != 0;
  }
  // Whether the primary's time takes the place of the wall clocks.
  bool UsesPrimaryClock() const {
    return meta.standby.role.follows && cluster_version >= kPrimaryClockClusterVersion;
  }
  std::optional<uint64_t> PrimaryMillis() const {
    return primary_clock != nullptr ? primary_clock->Millis(loop->Now()) : std::nullopt;
  }
  storage::MvccReader reader() const { return {engine, group, meta.outputs.overlay()}; }
  absl::Status NotLeader() const;

  // Calls `run` with an executor on the entry's batch, and records the garbage that it leaves.
  template <class Run>
  auto RunExecutor(const EntryContext& entry, Run run) {
    Executor executor(group, engine, &meta, &writers, &entry.batch, &row_cache, &recent,
                      leads ? &load : nullptr, usage.empty() ? nullptr : &usage);
    auto result = run(executor);
    if (executor.ends_by_timestamp()) no_expiries = false;
    if (executor.last_death()) {
      sweeper.NoteDeath(executor.first_death());
      sweeper.NoteDeath(executor.last_death());
    }
    return result;
  }
  // Raises the floor to `to`, and the safe point as far as pinned history allows.
  void RaiseSafePoint(Timestamp to, Timestamp now, storage::WriteBatch& batch);
  // Sets the interval whose versions no read sees.
  void SetHidden(const TimeInterval& interval, storage::WriteBatch& batch);
  // Starts or stops recording the writes to a shard, depending on whether it is moving away.
  void NoteExport(ShardId id);
  // Has the shards of a range measured again, after a change that did not write single keys.
  void NoteResized(const KeyRange& range);

  // Call when the shards, the role or the quotas have changed.
  void UpdateMeteredRanges();
  // Drops the caches of the engine's content.
  void ClearCaches();
  // Sets the metadata of a state that replaces the present one, and resets all that derives from
  // it.
  void Reset(GroupMeta replacement);

  // Handles a failed background read: corruption is reported, any other error is fatal.
  void Unread(const absl::Status& status) const;
  // Handles a failed read for a client, and returns the error for it: UNAVAILABLE if the state is
  // corrupt and will be rebuilt.
  absl::Status Unreadable(const absl::Status& status) const;
  // Reports corruption. Returns whether other replicas can rebuild the state.
  bool Report(const absl::Status& damage) const;
  // Stops applying entries permanently. Returns `status`.
  absl::Status Halt(const absl::Status& status);
  void Fatal(const absl::Status& status) const;

  // Shared with work on other threads, which may outlive the group.
  const std::shared_ptr<storage::LayeredEngine> shared_engine;
  storage::LayeredEngine* const engine = shared_engine.get();
  const GroupId group;
  const DataGroupOptions options;
  const GroupEvents& events;

  // Null before DataGroup::Attach.
  Loop* loop = nullptr;
  raft::Host* host = nullptr;
  Verifier* verifier = nullptr;
  Rebuilder* rebuilder = nullptr;
  const storage::DiskGuard* disk = nullptr;
  const PrimaryClock* primary_clock = nullptr;
  LoopDisk loop_disk;
  bool attached = false;  // if false, the host may have been destroyed

  GroupMeta meta;
  WriterTable writers;
  // Each row is its key's newest version in the engine and the current batch, outcomes aside; or it
  // is dead at the safe point, where a compaction or the sweep may remove it.
  storage::RowCache row_cache;
  RecentWrites recent;
  ShardLoad load;
  UsageMap usage;
  QuotaGuard quota_guard{&usage};
  storage::Sweeper sweeper;
  AppliedTimes applied_times;
  uint64_t requests = 0;  // reads, and applied commands other than the steps of shards

  bool halted = false;  // the memory is ahead of the corrupt engine: nothing is served
  bool installing = false;
  bool unwritten = false;    // entries were applied to a batch that is not written yet
  TouchedKeys touched;       // by those entries
  bool no_expiries = false;  // no version expires by timestamps; false: unknown
  Index awaiting_purge;
  bool leads = false;
  Term term;
  Duration retention = options.retention;  // the cluster's setting overrides the option
  uint32_t cluster_version = kFirstClusterVersion;
  Lifetime lifetime;  // ends when the group is destroyed
};

}  // namespace kvd::shard
