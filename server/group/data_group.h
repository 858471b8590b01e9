// The replicated state machine of a data group: applies its log to MVCC storage, assigns timestamps
// while it leads, says at which timestamp a read may be answered, and keeps the clock and the safe
// point moving. Lives on the host's loop.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "proto/types/cluster_identity.h"
#include "proto/types/record_machine.h"
#include "proto/util/budget.h"
#include "raft/host/host.h"
#include "raft/host/state_machine.h"
#include "raft/runtime/disk_reader.h"
#include "raft/runtime/running_loop.h"
#include "raft/runtime/worker.h"
#include "server/group/applied_times.h"
#include "server/group/apply/executor.h"
#include "server/group/apply/writer_table.h"
#include "server/group/cluster_clock.h"
#include "server/group/etcd/lease_clock.h"
#include "server/group/group_clock.h"
#include "server/group/maintenance/rebuilder.h"
#include "server/group/maintenance/shard_export.h"
#include "server/group/maintenance/snapshot_installation.h"
#include "server/group/maintenance/verifier.h"
#include "server/group/state/command.h"
#include "server/group/state/expiring_clock.h"
#include "server/group/state/group_meta.h"
#include "server/group/touched_keys.h"
#include "server/storage/engine/disk_guard.h"
#include "server/storage/mvcc/row_cache.h"
#include "server/storage/mvcc/sweeper.h"

namespace kvd::shard {

struct DataGroupOptions {
  // History older than this is given up.
  Duration retention = std::chrono::minutes(10);
  Duration duty_interval = milliseconds(100);
  // Looked at in one duty for what is dead and can go.
  uint64_t sweep_keys_max = 500;
  // Of an entry that publishes an output: rows that it takes, and keys, also dead ones, that it
  // looks at. The leader's count.
  uint32_t resolved_rows_max = 1'000;
  uint32_t resolved_keys_max = 5'000;
  // Of an entry that deletes keys whose time to live is over: due keys that it looks at. The
  // leader's count.
  uint32_t expired_keys_max = 200;
  size_t snapshot_chunk_bytes = 256 << 10;
  // Of memory for versions that were read lately; 0: none are kept. And what one of them may take.
  size_t row_cache_bytes = 32 << 20;
  size_t row_cache_row_bytes_max = 512 << 10;
  size_t clients_max = 100'000;
  // Of memory for the keys that were written to shards while they move.
  size_t recent_writes_bytes_max = 16 << 20;
  // Of memory for the latest changes, which watchers get from there.
  size_t changes_bytes_max = Budget<size_t>(16 << 20, 4 << 10);
  size_t waiting_max = 16'384;  // commands held while a new leader gets ready
  size_t waiting_bytes_max = 64 << 20;
  raft::ReadMode read_mode = raft::ReadMode::kLease;
  // What commands of kind kMachine are for; null: such a command is refused. Outlives the group.
  RecordMachine* machine = nullptr;
  // Take a state in that another replica sends: one writes its files, the other puts them in the
  // place of what is there, which may take much longer. Null: the caller does it, and waits.
  // Outlive the group.
  Worker* snapshot_stager = nullptr;
  Worker* snapshot_installer = nullptr;
};

enum class Consistency { kLinearizable, kSnapshot, kBoundedStale };

struct ReadSpec {
  Consistency consistency = Consistency::kLinearizable;
  Timestamp timestamp;                       // kSnapshot; 0: now
  Duration staleness_max = milliseconds(0);  // kBoundedStale
  std::optional<raft::ReadMode> mode;
  // Whether only the leader may answer, also where a timestamp says what there is to see.
  bool of_leader = false;
};

// Where a read may look. Confirm it after reading, before answering.
struct ReadPoint {
  Timestamp at;
  std::optional<raft::ReadTicket> ticket;  // none: needs no confirmation
};

using ReadPointCallback = std::function<void(absl::StatusOr<ReadPoint>)>;

class DataGroup : public raft::StateMachine {
 public:
  // Loads what the engine holds of the group. The engine outlives it.
  static absl::StatusOr<std::unique_ptr<DataGroup>> Open(storage::Engine* engine, GroupId group,
                                                         const DataGroupOptions& options);
  ~DataGroup() override;

  // Before the host starts the group. All given outlive the host.
  void Attach(Loop* loop, raft::Host* host, Verifier* verifier, Rebuilder* rebuilder,
              const storage::DiskGuard* disk, DiskReader* reader);
  // Before the host ends: does nothing by itself any more.
  void Detach() {
    duty_timer_.reset();
    resolves_timer_.reset();
  }

  // May be called by another loop of the store's, while this one stands still; the callbacks of the
  // next two come back to that loop.
  //
  // Replicates a command and calls back with what came of it, or with why it was not applied.
  // INVALID_ARGUMENT for a command beyond the limits.
  void Submit(Command command, CommandCallback callback);

  // Finds where a read of this kind may look now; calls back at once if it can.
  void PrepareRead(const ReadSpec& spec, ReadPointCallback callback);
  // The same, if it can be told at once.
  std::optional<ReadPoint> TryPrepareRead(const ReadSpec& spec);
  // Whether what was read at the point may be answered; if not, prepare again with kReadIndex.
  bool Confirm(const ReadPoint& point) const;

  // The key's live value at a point that PrepareRead gave, as MvccReader::Get; from the row cache,
  // if it is there.
  absl::StatusOr<std::optional<storage::StoredVersion>> Get(std::string_view user_key,
                                                            Timestamp at);

  // For how long, at least, the key has had the value `found`, which was read at `at`; 0: not
  // known, or the key has a newer value.
  Duration UnchangedFor(std::string_view user_key, Timestamp at,
                        const std::optional<storage::StoredVersion>& found) const;

  // A part of the history of a shard that moves away. UNAVAILABLE if this replica is not as far as
  // that, or does not know of the move; OUT_OF_RANGE if `after` is older than the history kept.
  absl::StatusOr<ExportedRows> Export(const ExportRequest& request) const;

  // What to answer when a read here failed: damage is reported, and if the state will be rebuilt
  // the caller is to try again, UNAVAILABLE.
  absl::Status Unreadable(const absl::Status& status) const;

  GroupId group() const { return group_; }
  const GroupMeta& meta() const {
    if (loop_ != nullptr) KVD_CHECK_LOOP(loop_);
    return meta_;
  }
  const storage::Engine& engine() const { return *engine_; }
  // For attempts to read here that were not whole.
  const LoopDisk& disk() const { return loop_disk_; }
  storage::MvccReader reader() const {
    return storage::MvccReader(engine_, group_, meta_.outputs.overlay());
  }
  // Whether it can't be told yet what a read at `at` is to see of a key, or of a range: an output
  // is being published there, or a write over several groups is not decided. on_shards_changed says
  // when to look again; a read as of now has to be prepared anew.
  bool MustWait(std::string_view key, Timestamp at) const {
    return (meta_.outputs.locks() && meta_.outputs.MustWait(key, at)) ||
           meta_.transactions.MustWait(key, at);
  }
  bool MustWait(const KeyRange& range, Timestamp at) const {
    return (meta_.outputs.locks() && meta_.outputs.MustWait(range, at)) ||
           meta_.transactions.MustWait(range, at);
  }
  const storage::RowCache& row_cache() const { return row_cache_; }
  // For reads to go through; null while the engine is behind what is in memory, or damaged.
  storage::RowCache* current_rows() { return EngineIsCurrent() ? &row_cache_ : nullptr; }
  // When etcd's leases end. Requires: ready().
  etcd::LeaseClock& lease_clock();
  const raft::Host& host() const { return *host_; }
  // Ranges that hold no live key here: for a scan to go around, and to add to if it reads at the
  // group's clock. Null while the engine is behind what is in memory, or damaged.
  storage::EmptyRanges* empty_ranges() {
    return EngineIsCurrent() ? &row_cache_.empty_ranges() : nullptr;
  }
  // What the shards take and are asked, since this replica leads.
  const ShardLoad& load() const { return load_; }
  void NoteRead(const ShardDescriptor& shard, std::string_view key) {
    if (leads_) load_.NoteRead(shard.id, key);
  }
  // A key at which the shard parts into halves of about the same size; empty: there is none.
  // UNAVAILABLE: what tells is being read from disk, ask again.
  absl::StatusOr<std::string> MiddleOf(const ShardDescriptor& shard) const;
  void ResizeRowCache(size_t bytes) { row_cache_.Resize(bytes); }
  // The state as it is now, for another thread; null while it is not to be trusted. Good as long as
  // state_version() is the same: a state that is taken in from another replica takes its place.
  std::shared_ptr<storage::View> Freeze() const {
    return EngineIsCurrent() ? engine_->Snapshot() : nullptr;
  }
  uint64_t state_version() const { return state_version_; }
  // Before a kResolve step is proposed: sets its bounds, and lists the live keys within them. A
  // replica that has compacted less than this one then need not step over its dead versions.
  void BoundResolve(OutputStep* step) const;
  // What the group's clock is at, whether or not anything is written. Of a leader.
  Timestamp Time() { return std::max(meta_.clock, TimestampFromMillis(PhysicalMillis())); }
  // The highest timestamp of the group's that this replica knows of, applied or not. Timestamps of
  // the leader's clock count as issued: jobs take them for their input's.
  Timestamp IssuedHere();
  // The safe point rises no further: who grants it knows of readers below. Until it is said, it may
  // rise as it likes.
  void SetGranted(Timestamp at) { granted_ = at; }
  // What all stores' programs know (proto/types/cluster_identity.h): a command of a later version
  // is not written to the log.
  void SetClusterVersion(uint32_t version) { cluster_version_ = version; }
  // Whether all stores know writes whose keys several groups own.
  bool CanTransact() const { return cluster_version_ >= 3; }
  // Whether all stores leave their own keys out of what clients read.
  bool CanLease() const { return cluster_version_ >= 5; }
  // Whether all stores delete the record of a lease's owner with the lease.
  bool CanRecordLeaseOwners() const { return cluster_version_ >= kClusterVersion8; }
  // Whether all stores know modifications that keep a lease: Operation::keeps_lifetime.
  bool KeepsLifetimes() const { return cluster_version_ >= kClusterVersion8; }
  // The latest changes, for who watches them.
  ChangeLog& changes() { return recent_.changes(); }
  const ChangeLog& changes() const { return recent_.changes(); }
  // Proposes the resolve steps that wait for the next log entry: a request has met their locks.
  void HurryResolves();
  // Of a leader. All groups know of this decision: it can be forgotten.
  void NoteResolved(uint64_t run);
  // Whether a write over several groups has to wait, since a shard there is about to leave.
  bool IsKeptClear(std::string_view key) const;
  // Asked before a timestamp is refused that lies ahead. Null: this group's clock alone counts.
  // Outlives the group.
  void SetClusterClock(ClusterClock* clock) { cluster_clock_ = clock; }
  // How far a leader would have it rise beyond what is granted; 0: no further.
  Timestamp wanted_safe_point() const { return ready() ? wanted_safe_point_ : Timestamp(); }
  // How often the group's expiring clock went on by wall clocks since this replica started: no
  // other replica that could be reached had run all along.
  uint64_t resumed_by_wall() const { return resumed_by_wall_; }
  // Dead keys that the sweep removed since the start.
  uint64_t swept() const { return swept_; }
  // Another replica's state is taking the place of this one's: there may be none in the engine.
  bool installing() const { return installing_; }
  bool leads() const { return leads_; }
  Term term() const { return term_; }
  // Leads and has applied an entry of its term. A leader whose state can't be applied to any more
  // is not ready: its engine lacks what its clock and locks tell of.
  bool ready() const { return leads_ && serves() && meta_.applied.term == term_; }

  // raft::StateMachine
  ReplicaId replica() const override { return meta_.replica; }
  raft::SnapshotMeta applied() const override { return meta_.applied; }
  Index DurableIndex() override;
  void OnStart(const raft::Configuration& configuration) override {
    meta_.applied.configuration = configuration;
  }
  absl::Status Wipe(ReplicaId replica) override;
  bool CanApply() override { return !engine_->WouldStall(); }
  absl::StatusOr<size_t> Apply(absl::Span<const raft::ApplyItem> items) override;
  void Expect(absl::Span<const raft::EntryPtr> entries) override;
  absl::StatusOr<std::unique_ptr<raft::SnapshotReader>> TakeSnapshot() override;
  absl::StatusOr<std::unique_ptr<raft::SnapshotStage>> StageSnapshot() override;
  void InstallSnapshot(std::unique_ptr<raft::SnapshotStage> stage, const raft::SnapshotMeta& meta,
                       ReplicaId replica, std::function<void(absl::Status)> done) override;
  void OnRoleChange(bool leads, Term term) override;

  // Called when nothing more can be applied and nobody can help: the state can't be written, or is
  // damaged and nobody else has it. The default ends the process.
  std::function<void(const absl::Status&)> on_fatal;
  // Before a state with values that match no checksum is taken in from another replica: what this
  // one had may have them right. If it fails, the state is not taken in. Called by the worker that
  // installs, which may outlive the group.
  std::function<absl::Status()> on_damaged_snapshot;
  // A step has changed the group's shards, or reads and writes may go on that an output, or a write
  // over several groups, was in the way of. Called while it is applied.
  std::function<void()> on_shards_changed;
  // Ten times a second, while this replica leads and has parts or decisions of writes over several
  // groups.
  std::function<void()> on_transactions;
  // Keys have changed while ChangeLog::Listen was on; or this replica leads from now on, or no
  // more.
  std::function<void()> on_changes;
  // Entries were applied to etcd's keyspace, which has this revision now.
  std::function<void(int64_t)> on_revision;
  // Told of every applied command: for checkers and metrics.
  std::function<void(const raft::Entry&, const CommandResult&)> on_applied;

 private:
  struct Waiting {
    Command command;
    CommandCallback callback;
  };

  DataGroup(storage::Engine* engine, GroupId group, const DataGroupOptions& options,
            GroupMeta meta);

  // data_group_apply.cc
  absl::StatusOr<size_t> ApplyUntilMissing(absl::Span<const raft::ApplyItem> items);
  void FetchValues(absl::Span<const raft::ApplyItem> items);
  void Rehearse(const raft::Entry& entry, std::shared_ptr<Pieces>* pieces);
  absl::Status ApplyOne(const raft::ApplyItem& item, std::unique_ptr<storage::WriteBatch>& batch);
  absl::Status WriteBatch(std::unique_ptr<storage::WriteBatch>& batch);
  bool Reads(const Command& command) const;
  void ApplyConfiguration(const raft::Entry& entry, storage::WriteBatch& batch);
  absl::StatusOr<CommandResult> Execute(const Command& command, Timestamp timestamp, Term term,
                                        storage::WriteBatch& batch);
  void ExecuteClock(Timestamp timestamp, storage::WriteBatch& batch);
  void RaiseSafePoint(Timestamp to, Timestamp now, storage::WriteBatch& batch);
  void ExecuteMachine(const Command& command, Timestamp timestamp, CommandResult* result,
                      storage::WriteBatch& batch);
  absl::Status LoadMachine(const storage::View& view);
  absl::Status ExecuteShard(const Command& command, Timestamp timestamp, CommandResult* result,
                            storage::WriteBatch& batch);
  absl::Status CheckLeaves(const ShardStep& step, Timestamp now);
  absl::Status CheckRows(const ShardStep& step) const;
  void TakeRows(const ShardStep& step, uint64_t expiring_ms, storage::WriteBatch& batch);
  absl::Status ExecuteOutput(const OutputStep& step, Timestamp timestamp, CommandResult* result,
                             storage::WriteBatch& batch);
  void NoteOutputs(const OutputEffect& effect, storage::WriteBatch& batch);
  absl::StatusOr<bool> AreDistinct(const OutputStep& step, absl::Status* refusal) const;
  absl::Status StageRows(const OutputStep& step, absl::Status* refusal,
                         storage::WriteBatch& batch) const;
  absl::Status ResolveRows(const OutputStep& step, OutputEffect* effect,
                           storage::WriteBatch& batch);
  absl::StatusOr<std::string> FindMiddle(const ShardDescriptor& shard) const;
  void NoteExport(ShardId id);
  void NoteExports();
  void BeginVerification(uint64_t id, Timestamp timestamp);
  void ProposeNow(Command&& command, CommandCallback callback);
  // Until the group is ready for it.
  void Hold(Command&& command, CommandCallback callback);
  void TakeHeld();

  // data_group_ranges.cc: the leader reads a command's ranges before it proposes the command.
  struct RangeRead;
  bool NeedsRangeRead(const Command& command) const;
  void ReadRanges(Command&& command, CommandCallback callback);
  void ContinueRangeRead(const std::shared_ptr<RangeRead>& read);
  absl::StatusOr<bool> ReadRangePage(RangeRead* read) const;
  bool HasOldToken(const Command& command) const;
  void AdvanceToken(Command* command) const;
  absl::Status SearchAttempt(RangeRead* read) const;
  absl::StatusOr<bool> ListEtcdRanges(RangeRead* read) const;
  absl::StatusOr<bool> ListKeys(Command* command) const;
  absl::StatusOr<bool> SearchPage(RangeRead* read) const;
  bool NeedsSearch(const Condition& condition) const;
  Timestamp SettledIn(const KeyRange& range) const;

  // data_group_transactions.cc
  absl::StatusOr<CommandResult> ExecuteTransaction(const Command& command, Timestamp timestamp,
                                                   Term term, storage::WriteBatch& batch);
  void KeepClear(const KeyRange& range);
  void SubmitResolve(Command&& command, CommandCallback callback);

  // data_group_etcd.cc
  absl::StatusOr<CommandResult> ExecuteEtcd(const Command& command, Timestamp timestamp, Term term,
                                            storage::WriteBatch& batch);
  void EndEtcdLeases();
  void RetryRevoke(int64_t id, Timestamp granted);

  // data_group_snapshot.cc
  absl::Status TakeOver(SnapshotInstallation::Result& installed, const raft::SnapshotMeta& meta,
                        ReplicaId replica);

  // data_group_clock.cc: timestamps.
  uint64_t PhysicalMillis();
  // The highest timestamp that a client may name, as far as is known here.
  Timestamp AheadMax(uint64_t physical_millis) const;
  // Whether a client's timestamp is above it.
  bool IsAhead(Timestamp given, uint64_t physical_millis) const;
  // Of a timestamp that IsAhead: asks whether the cluster has issued it, and calls back, OK if so.
  // `field`: the client's name for it.
  void CheckAhead(std::string_view field, Timestamp given, std::function<void(absl::Status)> done);

  // data_group_expiring.cc: keys with a time to live.
  // Whether keys that are written now end by the expiring clock, not by timestamps.
  bool HasExpiringClock() const { return cluster_version_ >= 2 || meta_.expiring.millis != 0; }
  bool NeedsExpiringClock(const Command& command) const;
  ClockReadings ReadClocks();
  // Whether the leader knows where the expiring clock stands; and then its log does.
  bool ResumeExpiringClock();
  void ProposeExpire();
  void Expire();
  const std::optional<uint64_t>& NextDue();
  absl::StatusOr<CommandResult> ExecuteExpire(const Command& command, Timestamp timestamp,
                                              storage::WriteBatch& batch);
  // Where it stands, of a replica that need not lead; nothing if that is not known here.
  std::optional<uint64_t> ExpiringMillis() const;

  absl::Status CheckDisk(const Command& command, size_t bytes) const;
  void YieldIfLow();
  void AwaitDuty();
  void Duty();
  void Sweep();
  void SweepStep();
  // Whether nothing falls due, as far as is known.
  bool HasNothingAhead();
  void Measure();
  absl::StatusOr<CommandResult> Run(Executor& executor, const Command& command, Timestamp timestamp,
                                    Term term);
  absl::StatusOr<CommandResult> Write(const Command& command, Timestamp timestamp, Term term,
                                      storage::WriteBatch& batch);
  Timestamp NextExpiry();
  Timestamp FirstExpiry();
  // The group's clock is being raised for reads that wait.
  struct Advance {
    Timestamp to;
    std::vector<std::function<void(const absl::Status&)>> waiting;
  };
  // Calls back once no later write can take a timestamp at or below `at`.
  void RaiseClock(Timestamp at, std::function<void(const absl::Status&)> done);
  void PrepareSnapshotRead(Timestamp at, raft::ReadMode mode, bool of_leader,
                           ReadPointCallback callback);
  ReadPoint PointFor(Timestamp at, const raft::ReadTicket& ticket) const;
  void Fatal(const absl::Status& status);
  // The state could not be read beside applying. Damage is reported, anything else is fatal.
  void Unread(const absl::Status& status);
  // Whether others can help. Damage may be met before Attach: then nobody can.
  bool Report(const absl::Status& damage) const;
  bool damaged() const { return rebuilder_ != nullptr && !rebuilder_->damage().empty(); }
  bool serves() const { return !halted_ && !installing_; }
  // Whether the engine has the state that this replica is at, as far as is known.
  bool EngineIsCurrent() const { return serves() && !unwritten_ && !damaged(); }
  // Nothing more can be applied; gives `status` on.
  absl::Status Halt(const absl::Status& status);

  storage::Engine* const engine_;
  const GroupId group_;
  const DataGroupOptions options_;
  GroupMeta meta_;
  WriterTable writers_;
  // Each row is its key's newest version in the engine and the batch that is being filled, outcomes
  // aside; or it is dead at the safe point, where a compaction or the sweep may remove it.
  storage::RowCache row_cache_;
  RecentWrites recent_;
  ShardLoad load_;
  MonotonicTime next_roll_ = kLongAgo;
  Timestamp next_expiry_;
  Index next_expiry_at_;          // applied index that it was looked up at; 0: not yet
  ExpiringClock expiring_;        // of a leader
  PeerClocks peer_clocks_;        // likewise
  etcd::LeaseClock lease_clock_;  // likewise
  bool expire_proposed_ = false;
  MonotonicTime led_since_ = kLongAgo;
  uint64_t resumed_by_wall_ = 0;
  // On the expiring clock, see Expirer::NextDue; as looked up at this applied index.
  std::optional<uint64_t> next_due_;
  Index next_due_at_;
  std::string measured_;  // the shards up to this start key, this time round
  storage::Sweeper sweeper_;
  MonotonicTime next_sweep_ = kLongAgo;
  GroupClock clock_;
  ClusterClock* cluster_clock_ = nullptr;
  Loop* loop_ = nullptr;
  raft::Host* host_ = nullptr;
  Verifier* verifier_ = nullptr;
  Rebuilder* rebuilder_ = nullptr;
  const storage::DiskGuard* disk_ = nullptr;

  LoopDisk loop_disk_;
  // What was fetched for entries that are not applied yet.
  std::shared_ptr<Pieces> values_;
  bool fetches_values_ = false;  // for the next entry
  MonotonicTime expects_until_ = kLongAgo;
  Index expected_upto_;  // the last entry that values_ was read ahead for
  LookUp expiry_look_up_;
  LookUp due_look_up_;
  LookUp size_look_up_;
  LookUp resolve_look_up_;
  LookUp sweep_look_up_{256 << 10};
  mutable LookUp middle_look_up_;
  LookUp durable_look_up_;
  LookUp snapshot_look_up_;
  Index durable_index_;  // as it was looked up last

  AppliedTimes applied_times_;
  bool halted_ = false;  // what is in memory is ahead of the damaged state: nothing is served
  bool installing_ = false;
  bool unwritten_ = false;    // entries were applied into a batch that is not written yet
  TouchedKeys touched_;       // by those
  bool no_expiries_ = false;  // no version ends by timestamps; false: not known
  bool leads_ = false;
  Term term_;
  Timestamp last_assigned_;
  std::vector<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  std::vector<Waiting> resolves_;
  std::unique_ptr<Timer> resolves_timer_;
  std::vector<uint64_t> resolved_runs_;  // decisions that can be forgotten
  KeyRange kept_clear_;
  MonotonicTime kept_clear_until_ = kLongAgo;
  bool awaits_clock_ = false;  // they need the expiring clock: the duty looks for it
  bool duty_proposed_ = false;
  std::shared_ptr<Advance> advance_;  // the last one under way
  // No state of this process has that of another one, of whichever replica.
  static uint64_t NewStateVersion();
  uint64_t state_version_ = NewStateVersion();
  uint32_t cluster_version_ = kFirstClusterVersion;
  Timestamp granted_ = kTimestampMax;
  Timestamp wanted_safe_point_;
  uint64_t swept_ = 0;
  std::unique_ptr<Timer> duty_timer_;
  Index duty_index_;         // as it was applied when the timer was set
  bool duty_rests_ = false;  // the timer is set for longer than usual
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::shard
