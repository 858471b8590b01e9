// A group's state on its way to another replica: every pair of the group in engine order, cut into
// chunks. The pairs carry the applied position, so that they are put in place in one step.
#include <utility>

#include "proto/util/check.h"
#include "proto/util/codec.h"
#include "server/group/data_group.h"

namespace kvd::shard {
namespace {

class GroupSnapshotReader : public raft::SnapshotReader {
 public:
  // `group` outlives it.
  GroupSnapshotReader(std::unique_ptr<storage::View> view, const DataGroup* group,
                      raft::SnapshotMeta meta, size_t chunk_bytes)
      : view_(std::move(view)),
        group_(group),
        bounds_(storage::GroupBounds(group->group())),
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
        group_->disk(), [&] { chunk = ReadNow(sequence); },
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
    if (!iterator_->status().ok()) return group_->Unreadable(iterator_->status());
    if (Attempt::HasMissed()) return chunk;
    chunk.last = !iterator_->Valid();
    next_ = sequence + 1;
    if (!chunk.last && next_ == starts_.size()) starts_.emplace_back(iterator_->key());
    return chunk;
  }

  // What does not match its checksum is not spread while another replica may have it right. Where
  // none can take over, what there is goes on as it is: whoever reads it is told.
  absl::Status Check() const {
    bool version =
        storage::IsVersionKey(iterator_->key()) || storage::IsStagedKey(iterator_->key());
    if (!version) return absl::OkStatus();
    absl::Status whole = storage::CheckVersion(iterator_->key(), iterator_->value());
    if (whole.ok()) return whole;
    absl::Status told = group_->Unreadable(whole);
    return absl::IsDataLoss(told) ? absl::OkStatus() : told;
  }

  const std::unique_ptr<storage::View> view_;
  const DataGroup* const group_;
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

absl::StatusOr<std::unique_ptr<raft::SnapshotReader>> DataGroup::TakeSnapshot() {
  if (halted_) return absl::UnavailableError("the state is damaged");
  if (installing_) return absl::UnavailableError("the state is being replaced");
  // To open an iterator reads the indexes of files. What was opened without some is of no use.
  std::unique_ptr<raft::SnapshotReader> reader;
  bool there = snapshot_look_up_.Try(loop_disk_, [&] {
    reader = std::make_unique<GroupSnapshotReader>(engine_->Snapshot(), this, meta_.applied,
                                                   options_.snapshot_chunk_bytes);
  });
  if (!there) return absl::UnavailableError("what it begins with is being read from disk");
  return reader;
}

absl::StatusOr<std::unique_ptr<raft::SnapshotStage>> DataGroup::StageSnapshot() {
  // It goes into an engine that is whole, or not at all.
  if (damaged()) return absl::UnavailableError("the state is damaged");
  auto [begin, end] = storage::GroupBounds(group_);
  auto staging = engine_->NewStaging(begin, end);
  if (!staging.ok()) return staging.status();
  auto pairs = std::make_shared<SnapshotPairs>(*std::move(staging), group_, meta_.replica);
  return std::make_unique<GroupSnapshotStage>(std::move(pairs),
                                              LoopWorker(loop_, options_.snapshot_stager));
}

void DataGroup::InstallSnapshot(std::unique_ptr<raft::SnapshotStage> stage,
                                const raft::SnapshotMeta& meta, ReplicaId replica,
                                std::function<void(absl::Status)> done) {
  auto pairs = static_cast<GroupSnapshotStage&>(*stage).TakePairs();
  if (!pairs->complete()) return done(absl::DataLossError("the snapshot lacks its position"));
  const raft::SnapshotMeta& position = pairs->meta().applied;
  // A state that has applied no configuration has no record of one: the log began with it.
  bool same_members =
      position.configuration.voters.empty() || position.configuration == meta.configuration;
  if (position.index != meta.index || position.term != meta.term || !same_members) {
    return done(
        absl::DataLossError("the snapshot's content is of another position than announced"));
  }
  installing_ = true;
  row_cache_.Clear();
  applied_times_.Clear();
  no_expiries_ = false;
  values_ = nullptr;
  state_version_ = NewStateVersion();
  auto installation = std::make_shared<SnapshotInstallation>(
      engine_, group_, std::move(pairs), on_damaged_snapshot, options_.machine != nullptr);
  LoopWorker(loop_, options_.snapshot_installer)
      .Run([installation] { return installation->Step(); },
           [this, alive = std::weak_ptr<bool>(alive_), installation, meta, replica,
            done = std::move(done)] {
             if (alive.expired()) return done(absl::CancelledError("the replica is gone"));
             installing_ = false;
             done(TakeOver(installation->result(), meta, replica));
           });
}

// What is in memory becomes that of the state that is in the engine now.
absl::Status DataGroup::TakeOver(SnapshotInstallation::Result& installed,
                                 const raft::SnapshotMeta& meta, ReplicaId replica) {
  engine_->ReleaseFiles();
  if (!installed.status.ok()) {
    // Nothing more is applied to what the old state was, and the next start fetches another.
    if (installed.lost) return Halt(installed.status);
    if (absl::IsDataLoss(installed.status)) (void)Report(installed.status);
    return installed.status;
  }
  KVD_CHECK(installed.meta.applied.index == meta.index && installed.meta.replica == replica);
  meta_ = std::move(installed.meta);
  meta_.applied.configuration = meta.configuration;
  writers_.Restart(meta_.clock);
  recent_.changes().Restart(meta_.clock);
  NoteExports();
  sweeper_ = storage::Sweeper(engine_, group_, meta_.clock);
  if (on_shards_changed) on_shards_changed();
  if (installed.copy == nullptr) return absl::OkStatus();
  absl::Status machine = LoadMachine(*installed.copy);
  return machine.ok() ? machine : Halt(machine);
}

}  // namespace kvd::shard
