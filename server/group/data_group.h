// The replicated state machine of a data group. This class only connects its parts: the proposer,
// the applier with a handler for each family of commands, reads, snapshots and periodic tasks.
// Lives on the host's loop.
#pragma once

#include <memory>

#include "proto/foundation/runtime/running_loop.h"
#include "server/group/group_reads.h"
#include "server/group/periodic_tasks.h"
#include "server/group/snapshots.h"
#include "server/group/usage_meter.h"

namespace kvd::shard {

class DataGroup : public raft::StateMachine, public GroupEvents {
 public:
  // Loads the group from the engine, which outlives it.
  static absl::StatusOr<std::unique_ptr<DataGroup>> Open(storage::Engine* engine, GroupId group,
                                                         const DataGroupOptions& options);
  ~DataGroup() override;

  // Call before the host starts the group. The arguments outlive the host.
  void Attach(Loop* loop, raft::Host* host, Verifier* verifier, Rebuilder* rebuilder,
              const storage::DiskGuard* disk, DiskReader* reader);
  // Call before the host is destroyed. Stops all background work.
  void Detach();

  // Replicates a command, and calls back with its result or with the reason why it was not applied:
  // INVALID_ARGUMENT if it exceeds a limit. Another loop of the store may call it while this one is
  // paused; the callback then runs on that loop.
  void Submit(Command command, CommandCallback callback) {
    proposer_.Submit(std::move(command), std::move(callback));
  }
  // Proposes delayed resolve steps now, because a request has met their locks.
  void HurryResolves() { proposer_.HurryResolves(); }
  // See handlers/output_rows_before_v15.h.
  void BoundResolve(OutputStep* step) const;

  GroupReads& reads() { return reads_; }
  Timestamps& timestamps() { return timestamps_; }
  Handlers& handlers() { return handlers_; }
  const Handlers& handlers() const { return handlers_; }
  const ShardSizes& sizes() const { return sizes_; }
  UsageMeter& usage() { return usage_; }

  GroupId group() const { return state_.group; }
  const GroupMeta& meta() const {
    if (state_.loop != nullptr) KVD_CHECK_LOOP(state_.loop);
    return state_.meta;
  }
  const raft::Host& host() const { return *state_.host; }
  bool leads() const { return state_.leads; }
  Term term() const { return state_.term; }
  // See raft::Core.
  MonotonicTime LeaderExpectedBy() const;
  // See ReplicaState.
  bool ready() const { return state_.ready(); }
  absl::Status Unreadable(const absl::Status& status) const { return state_.Unreadable(status); }
  // A snapshot is replacing the state: the engine may hold none.
  bool installing() const { return state_.installing; }

  const storage::Engine& engine() const { return *state_.engine; }
  // The same for another thread, which may outlive the group.
  std::shared_ptr<const storage::Engine> shared_engine() const { return state_.shared_engine; }
  storage::SharedLayers layers() const { return state_.engine->layers(); }
  // Fetches the data that an attempt has missed.
  const LoopDisk& disk() const { return state_.loop_disk; }
  Worker* copy_reader() const { return state_.options.copy_reader; }
  storage::MvccReader reader() const { return state_.reader(); }
  // A view of the present state for another thread; null if the engine is not current. Valid while
  // state_version() stays the same.
  std::shared_ptr<storage::View> Freeze() const {
    return state_.EngineIsCurrent() ? state_.engine->Snapshot() : nullptr;
  }
  uint64_t state_version() const { return snapshots_.state_version(); }
  // Whether a read at `at` must wait for an output or a transaction that has locked the keys,
  // or for the cluster's next role.
  // on_shards_changed signals when to retry; a read of the present must then be prepared again.
  bool MustWait(std::string_view key, Timestamp at) const {
    return (state_.meta.outputs.locks() && state_.meta.outputs.MustWait(key, at)) ||
           state_.meta.transactions.MustWait(key, at) || state_.meta.AwaitsRole(at);
  }
  bool MustWait(const KeyRange& range, Timestamp at) const {
    return (state_.meta.outputs.locks() && state_.meta.outputs.MustWait(range, at)) ||
           state_.meta.transactions.MustWait(range, at) || state_.meta.AwaitsRole(at);
  }
  // The latest changes, for watches.
  ChangeLog& changes() { return state_.recent.changes(); }
  const ChangeLog& changes() const { return state_.recent.changes(); }
  const ChangeLog& outcomes() const { return state_.recent.outcomes(); }

  const storage::RowCache& row_cache() const { return state_.row_cache; }
  void ResizeRowCache(size_t bytes) { state_.row_cache.Resize(bytes); }
  // The caches for reads; null if the engine is not current. A scan skips the empty ranges, and
  // adds to them if it reads at the group's clock.
  storage::RowCache* current_rows() {
    return state_.EngineIsCurrent() && !state_.meta.standby.is_standby() ? &state_.row_cache
                                                                         : nullptr;
  }
  storage::EmptyRanges* empty_ranges() {
    return state_.EngineIsCurrent() ? &state_.row_cache.empty_ranges() : nullptr;
  }

  // The shards' sizes and request rates since this replica became the leader.
  const ShardLoad& load() const { return state_.load; }
  ShardLoad& load() { return state_.load; }
  // The reads and writes that this replica has executed since the last call.
  uint64_t TakeRequests() { return std::exchange(state_.requests, 0); }
  void NoteRead(const ShardDescriptor& shard, std::string_view key) {
    ++state_.requests;
    state_.load.read_keys().Note(key);
    if (state_.leads) state_.load.NoteRead(shard.id, key);
  }

  // No command of a later version is proposed: proto/types/cluster_identity.h.
  void SetClusterVersion(uint32_t version) {
    state_.cluster_version = version;
    if (version >= kBatchedEntryClusterVersion) EnableBatchedEntries();
  }
  // The clock outlives the group.
  void SetPrimaryClock(const PrimaryClock* clock) { state_.primary_clock = clock; }
  // All replicas can apply entries with several writes.
  void EnableBatchedEntries() { proposer_.EnableBatching(); }
  // Whether all stores support transactions over several groups.
  bool CanTransact() const { return state_.cluster_version >= kTransactionClusterVersion; }
  // Whether all stores hide their own keys from clients.
  bool CanLease() const { return state_.cluster_version >= kLeaseClusterVersion; }
  // Whether all stores delete the record of a lease's owner with the lease.
  bool CanRecordLeaseOwners() const { return state_.cluster_version >= kLeaseOwnerClusterVersion; }
  uint32_t cluster_version() const { return state_.cluster_version; }

  // raft::StateMachine
  ReplicaId replica() const override { return state_.meta.replica; }
  raft::SnapshotMeta applied() const override { return state_.meta.applied; }
  Index DurableIndex() override { return snapshots_.DurableIndex(); }
  uint64_t StateBytes() override { return snapshots_.StateBytes(); }
  uint64_t CommandsPerEntry() const override { return applier_.CommandsPerEntry(); }
  absl::Status Recover(const raft::GroupLog& log) override;
  void OnStart(const raft::Configuration& configuration) override {
    state_.meta.applied.configuration = configuration;
  }
  absl::Status Wipe(ReplicaId replica) override { return snapshots_.Wipe(replica); }
  bool CanApply() override { return !state_.engine->WouldStall(); }
  absl::StatusOr<size_t> Apply(absl::Span<const raft::ApplyItem> items) override;
  void Expect(absl::Span<const raft::EntryPtr> entries) override { applier_.Expect(entries); }
  absl::StatusOr<std::unique_ptr<raft::SnapshotReader>> TakeSnapshot() override {
    return snapshots_.Take();
  }
  absl::StatusOr<std::unique_ptr<raft::SnapshotStage>> StageSnapshot() override {
    return snapshots_.Stage();
  }
  void InstallSnapshot(std::unique_ptr<raft::SnapshotStage> stage, const raft::SnapshotMeta& meta,
                       ReplicaId replica, std::function<void(absl::Status)> done) override {
    snapshots_.Install(std::move(stage), meta, replica, std::move(done));
  }
  void OnRoleChange(bool leads, Term term) override;
  void OnLeaderKnown() override {
    if (on_leader_known) on_leader_known();
  }

 private:
  DataGroup(storage::Engine* engine, GroupId group, const DataGroupOptions& options,
            GroupMeta meta);

  ReplicaState state_;
  Timestamps timestamps_;
  Proposer proposer_;
  Handlers handlers_;
  Applier applier_;
  GroupReads reads_;
  Snapshots snapshots_;
  ShardSizes sizes_;
  LayerMaintenance layer_maintenance_;
  PeriodicTasks periodic_;
  UsageMeter usage_{&state_, &timestamps_};
};

}  // namespace kvd::shard
