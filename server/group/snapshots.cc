#include "server/group/snapshots.h"

#include <atomic>
#include <utility>

#include "proto/util/check.h"
#include "proto/util/codec.h"

namespace kvd::shard {
namespace {

class GroupSnapshotReader : public raft::SnapshotReader {
 public:
  // `replica` outlives it.
  GroupSnapshotReader(std::unique_ptr<storage::View> view, const ReplicaState* replica,
                      raft::SnapshotMeta meta, size_t chunk_bytes)
      : view_(std::move(view)),
        replica_(replica),
        bounds_(storage::GroupBounds(replica->group)),
        meta_(std::move(meta)),
        chunk_bytes_(chunk_bytes),
        starts_{bounds_.first} {
    storage::IterateOptions options;
    options.lower = bounds_.first;
    options.upper = bounds_.second;
    options.fill_cache = false;
    iterator_ = view_->NewIterator(options);
  }

  raft::SnapshotMeta meta() const override { return meta_; }

  absl::StatusOr<Chunk> Read(uint64_t sequence) override {
    if (sequence >= starts_.size()) return absl::OutOfRangeError("no such chunk");
    absl::StatusOr<Chunk> chunk = Chunk();
    bool there = look_up_.Try(
        replica_->loop_disk, [&] { chunk = ReadNow(sequence); },
        [this] {
          if (on_there) on_there();
        });
    if (!there) chunk = Chunk{"", false, /*awaited=*/true};
    return chunk;
  }

 private:
  static constexpr uint64_t kNowhere = ~uint64_t{0};

  absl::StatusOr<Chunk> ReadNow(uint64_t sequence) {
    if (sequence != next_) iterator_->Seek(starts_[sequence]);
    next_ = kNowhere;
    Chunk chunk;
    Writer w(&chunk.data);
    while (iterator_->Valid() && chunk.data.size() < chunk_bytes_) {
      absl::Status whole = Check();
      if (!whole.ok()) return whole;
      w.Bytes(iterator_->key());
      w.Bytes(iterator_->value());
      iterator_->Next();
    }
    if (!iterator_->status().ok()) return replica_->Unreadable(iterator_->status());
    if (Attempt::HasMissed()) return chunk;
    chunk.last = !iterator_->Valid();
    next_ = sequence + 1;
    if (!chunk.last && next_ == starts_.size()) starts_.emplace_back(iterator_->key());
    return chunk;
  }

  // A corrupt value is not sent while another replica may have it intact. If no replica can take
  // over, it is sent unchanged, and reading it fails.
  absl::Status Check() const {
    bool version =
        storage::IsVersionKey(iterator_->key()) || storage::IsStagedKey(iterator_->key());
    absl::Status whole = version ? storage::CheckVersion(iterator_->key(), iterator_->value())
                                 : storage::CheckLayerData(iterator_->key(), iterator_->value());
    if (whole.ok()) return whole;
    absl::Status reported = replica_->Unreadable(whole);
    return absl::IsDataLoss(reported) ? absl::OkStatus() : reported;
  }

  const std::unique_ptr<storage::View> view_;
  const ReplicaState* const replica_;
  const std::pair<std::string, std::string> bounds_;
  const raft::SnapshotMeta meta_;
  const size_t chunk_bytes_;
  // First key of each chunk read so far, and of the next.
  std::vector<std::string> starts_;
  // The only one, since it holds the files it reads: compaction drops old versions even from views,
  // and a chunk read again must be cut as it was.
  std::unique_ptr<storage::Iterator> iterator_;
  uint64_t next_ = kNowhere;  // the chunk that the iterator stands at
  LookUp look_up_{1 << 20};
};

}  // namespace

absl::StatusOr<std::unique_ptr<raft::SnapshotReader>> Snapshots::Take() {
  if (replica_.halted) return absl::UnavailableError("the state is corrupt");
  if (replica_.installing) return absl::UnavailableError("the state is being replaced");
  // Opening an iterator reads the indexes of files. One that lacks an index is unusable.
  std::unique_ptr<raft::SnapshotReader> reader;
  bool there = snapshot_look_up_.Try(replica_.loop_disk, [&] {
    reader = std::make_unique<GroupSnapshotReader>(replica_.engine->base().Snapshot(), &replica_,
                                                   replica_.meta.applied,
                                                   replica_.options.snapshot_chunk_bytes);
  });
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
           [this, alive = replica_.Alive(), installation, meta, replica, done = std::move(done)] {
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
  batch->DeleteRange(begin, end);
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
    auto bytes = replica_.engine->GetPersisted(AppliedKey(replica_.group));
    auto index = bytes.ok() ? DecodeAppliedIndex(*bytes) : bytes.status();
    if (!index.ok()) return replica_.Unread(index.status());
    if (!Attempt::HasMissed()) durable_index_ = *index;
  });
  return durable_index_;
}

uint64_t Snapshots::NewStateVersion() {
  static std::atomic<uint64_t> last{0};
  return ++last;
}

}  // namespace kvd::shard
