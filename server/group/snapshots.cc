#include "server/group/snapshots.h"

#include <atomic>
#include <deque>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/group/maintenance/snapshot_scan.h"

namespace kvd::shard {
namespace {

// Has a worker read the chunks, a few of them ahead.
class GroupSnapshotReader : public raft::SnapshotReader {
 public:
  // `replica` outlives it.
  explicit GroupSnapshotReader(const ReplicaState* replica)
      : replica_(replica),
        meta_(replica->meta.applied),
        worker_(replica->loop, replica->options.copy_reader),
        scan_(std::make_shared<SnapshotScan>(&replica->engine->base(), replica->group,
                                             replica->options.snapshot_chunk_bytes)) {}

  raft::SnapshotMeta meta() const override { return meta_; }
  uint64_t total_bytes() const override { return total_bytes_; }

  absl::StatusOr<Chunk> Read(uint64_t sequence) override {
    constexpr size_t kChunksAhead = 4;
    awaited_ = false;
    if (sequence != first_) ahead_.clear();
    first_ = sequence;
    while (ahead_.size() < kChunksAhead) ReadAhead();
    awaited_ = !ahead_.front()->ready;
    if (awaited_) return Chunk{"", false, /*awaited=*/true};
    SnapshotScan::Chunk chunk = std::move(ahead_.front()->chunk);
    ahead_.pop_front();
    ++first_;
    if (!chunk.status.ok()) return replica_->Unreadable(chunk.status);
    // A corrupt value is not sent while another replica may have it intact. If no replica can take
    // over, it is sent unchanged, and reading it fails.
    absl::Status reported = replica_->Unreadable(chunk.corruption);
    if (!reported.ok() && !absl::IsDataLoss(reported)) return reported;
    return Chunk{std::move(chunk.data), chunk.last};
  }

 private:
  struct Slot {
    // These belong to the worker until `ready` is set.
    SnapshotScan::Chunk chunk;
    uint64_t total_bytes = 0;
    bool ready = false;
  };

  void ReadAhead() {
    uint64_t sequence = first_ + ahead_.size();
    auto slot = ahead_.emplace_back(std::make_shared<Slot>());
    worker_.Run(
        [scan = scan_, slot, sequence] {
          MayWaitForDisk even_without_a_worker;
          if (sequence % 64 == 0) slot->total_bytes = scan->EstimateBytes();
          slot->chunk = scan->Read(sequence);
          return false;
        },
        lifetime_.Bind([this, slot] {
          slot->ready = true;
          if (slot->total_bytes != 0) total_bytes_ = slot->total_bytes;
          if (std::exchange(awaited_, false) && on_there) on_there();
        }));
  }

  const ReplicaState* const replica_;
  const raft::SnapshotMeta meta_;
  const LoopWorker worker_;
  const std::shared_ptr<SnapshotScan> scan_;
  std::deque<std::shared_ptr<Slot>> ahead_;  // the chunks from first_ on
  uint64_t first_ = 0;
  uint64_t total_bytes_ = 0;
  bool awaited_ = false;
  Lifetime lifetime_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<raft::SnapshotReader>> Snapshots::Take() {
  if (replica_.halted) return absl::UnavailableError("the state is corrupt");
  if (replica_.installing) return absl::UnavailableError("the state is being replaced");
  if (!imports_->Drain()) return absl::UnavailableError("a moving shard is being ingested");
  // Opening an iterator reads the indexes of files. One that lacks an index is unusable.
  std::unique_ptr<raft::SnapshotReader> reader;
  bool there = snapshot_look_up_.Try(
      replica_.loop_disk, [&] { reader = std::make_unique<GroupSnapshotReader>(&replica_); });
  if (!there) return absl::UnavailableError("the start of the snapshot is being read from disk");
  return reader;
}

absl::StatusOr<std::unique_ptr<raft::SnapshotStage>> Snapshots::Stage() {
  // A snapshot is installed only in an intact engine.
  if (replica_.damaged()) return absl::UnavailableError("the state is corrupt");
  auto [begin, end] = storage::GroupBounds(replica_.group);
  auto staging = replica_.engine->NewStaging(begin, end);
  if (!staging.ok()) return staging.status();
  auto pairs =
      std::make_shared<SnapshotPairs>(*std::move(staging), replica_.group, replica_.meta.replica);
  return std::make_unique<GroupSnapshotStage>(
      std::move(pairs), LoopWorker(replica_.loop, replica_.options.snapshot_stager));
}

void Snapshots::Install(std::unique_ptr<raft::SnapshotStage> stage, const raft::SnapshotMeta& meta,
                        ReplicaId replica, std::function<void(absl::Status)> done) {
  auto pairs = static_cast<GroupSnapshotStage&>(*stage).TakePairs();
  if (!pairs->complete()) return done(absl::DataLossError("the snapshot has no applied position"));
  const raft::SnapshotMeta& position = pairs->meta().applied;
  // A state that has applied no configuration has no record of one: the log began with it.
  bool same_members =
      position.configuration.voters.empty() || position.configuration == meta.configuration;
  if (position.index != meta.index || position.term != meta.term || !same_members) {
    return done(
        absl::DataLossError("the snapshot's content does not match its announced position"));
  }
  replica_.installing = true;
  replica_.engine->CancelIngestions();
  replica_.ClearCaches();
  applier_->DropValues();
  state_version_ = NewStateVersion();
  auto installation = std::make_shared<SnapshotInstallation>(
      &replica_.engine->base(), replica_.group, std::move(pairs),
      replica_.events.on_damaged_snapshot, replica_.options.machine != nullptr);
  LoopWorker(replica_.loop, replica_.options.snapshot_installer)
      .Run([installation] { return installation->Step(); },
           [this, alive = replica_.lifetime.Observe(), installation, meta, replica,
            done = std::move(done)] {
             if (alive.expired()) return done(absl::CancelledError("the replica was removed"));
             replica_.installing = false;
             done(TakeOver(installation->result(), meta, replica));
           });
}

// Makes the state in memory match the state that is now in the engine.
absl::Status Snapshots::TakeOver(SnapshotInstallation::Result& installed,
                                 const raft::SnapshotMeta& meta, ReplicaId replica) {
  replica_.engine->ReleaseFiles();
  if (!installed.status.ok()) {
    // The old state is lost: nothing more is applied, and the next start fetches another snapshot.
    if (installed.lost) return replica_.Halt(installed.status);
    if (absl::IsDataLoss(installed.status)) (void)replica_.Report(installed.status);
    return installed.status;
  }
  KVD_CHECK(installed.meta.applied.index == meta.index && installed.meta.replica == replica);
  imports_->Clear();
  replica_.Reset(std::move(installed.meta));
  replica_.meta.applied.configuration = meta.configuration;
  if (replica_.events.on_shards_changed) replica_.events.on_shards_changed();
  if (installed.copy == nullptr) return absl::OkStatus();
  absl::Status machine = machine_->Load(*installed.copy);
  return machine.ok() ? machine : replica_.Halt(machine);
}

absl::Status Snapshots::Wipe(ReplicaId replica) {
  MayWaitForDisk before_serving;
  replica_.ClearCaches();
  durable_index_ = Index();
  auto [begin, end] = storage::GroupBounds(replica_.group);
  auto batch = replica_.engine->NewBatch();
  // Under a needless range tombstone, a snapshot could not be ingested without a compaction.
  auto stored = replica_.engine->base().SeekFirst({.lower = begin, .upper = end});
  if (stored->Valid() || !stored->status().ok()) batch->DeleteRange(begin, end);
  imports_->Clear();
  replica_.Reset(GroupMeta());
  replica_.meta.replica = replica;
  replica_.meta.StoreApplied(*batch, replica_.group);
  absl::Status written = replica_.engine->Write(*batch);
  if (written.ok()) written = replica_.engine->Flush();
  return written.ok() ? machine_->Load(*replica_.engine) : written;
}

// An index that was durable stays so: the last one read serves until the record is in memory.
Index Snapshots::DurableIndex() {
  durable_look_up_.Try(replica_.loop_disk, [this] {
    auto index = ReadDurableIndex(*replica_.engine, replica_.group);
    if (!index.ok()) return replica_.Unread(index.status());
    if (!Attempt::HasMissed()) durable_index_ = *index;
  });
  return durable_index_;
}

uint64_t Snapshots::StateBytes() {
  size_look_up_.Try(replica_.loop_disk, [this] {
    auto [begin, end] = storage::GroupBounds(replica_.group);
    uint64_t bytes = replica_.engine->base().ApproximateBytes(begin, end);
    if (!Attempt::HasMissed()) state_bytes_ = bytes;
  });
  return state_bytes_;
}

uint64_t Snapshots::NewStateVersion() {
  static std::atomic<uint64_t> last{0};
  return ++last;
}

}  // namespace kvd::shard
