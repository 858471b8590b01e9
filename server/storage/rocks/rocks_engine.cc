#include "server/storage/rocks/rocks_engine.h"

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>

#include <atomic>
#include <filesystem>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/runtime/running_loop.h"
#include "raft/rocks/buffer_size.h"
#include "raft/rocks/compaction_pace.h"
#include "raft/rocks/encrypted_files.h"
#include "raft/rocks/info_log.h"
#include "raft/rocks/open_database.h"
#include "raft/rocks/record_type_guard.h"
#include "raft/rocks/table_files.h"
#include "raft/rocks/watched_files.h"
#include "server/storage/rocks/blob_note.h"
#include "server/storage/rocks/deleted_files.h"
#include "server/storage/rocks/file_cuts.h"
#include "server/storage/rocks/garbage_notes.h"
#include "server/storage/rocks/memtable/tree_memtable.h"
#include "server/storage/rocks/newest_note.h"
#include "server/storage/rocks/rocks_adapters.h"
#include "server/storage/rocks/rocks_addition.h"
#include "server/storage/rocks/rocks_gc_filter.h"
#include "server/storage/rocks/rocks_iterator.h"
#include "server/storage/rocks/rocks_staging.h"
#include "server/storage/rocks/unused_range.h"

namespace kvd::storage {
namespace {

// RocksDB would take it for a new database and remove what is there.
bool LacksBeginning(const std::string& directory) {
  std::error_code error;
  if (std::filesystem::exists(directory + "/CURRENT", error)) return false;
  for (const auto& file : ListDirectory(directory, error)) {
    if (file.path().extension() == ".sst" || file.path().extension() == ".blob") return true;
  }
  return error && error != std::errc::no_such_file_or_directory;
}

// A block is as large as its greatest value. One that has no place in its part of the cache is read
// anew by everybody who passes by, if only for the key before it: so there are fewer parts.
std::shared_ptr<rocksdb::Cache> NewBlockCache(size_t bytes) {
  constexpr size_t kPartBytes = 64 << 20;
  constexpr int kPartBitsMax = 6;
  int bits = 0;
  while (bits < kPartBitsMax && bytes >> (bits + 1) >= kPartBytes) ++bits;
  return rocksdb::NewLRUCache(bytes, bits);
}

// The level into which flushed files are compacted. That compaction must fit on a small disk too.
uint64_t SmallBaseLevelBytes(uint64_t file_bytes) {
  return std::clamp<uint64_t>(8 * file_bytes, 32 << 20, 256 << 20);
}

// Whether an SST file that lies within the range refers to a blob file.
bool EnclosesBlobReferences(rocksdb::DB* db, std::string_view begin, std::string_view end) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  return std::ranges::any_of(files, [&](const rocksdb::LiveFileMetaData& file) {
    return file.oldest_blob_file_number != 0 && file.smallestkey >= begin && file.largestkey <= end;
  });
}

}  // namespace

class RocksEngine::FilterFactory : public rocksdb::CompactionFilterFactory {
 public:
  explicit FilterFactory(RocksEngineOptions options) : options_(std::move(options)) {}
  // From now on safe points are read from it. Outlives the compactions.
  void Use(const RocksEngine* engine) {
    files_ = std::make_unique<RocksFiles>(engine->db());
    engine_.store(engine, std::memory_order_release);
  }
  // Of the engine's database, for its iterators. Requires: Use was called.
  RocksFiles* files() const { return files_.get(); }
  const char* Name() const override { return "kvd.GcFilterFactory"; }
  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context& context) override {
    const RocksEngine* engine = engine_.load(std::memory_order_acquire);
    if (!options_.safe_point || engine == nullptr) return nullptr;
    auto safe_point = [this, engine](GroupId group) { return options_.safe_point(*engine, group); };
    auto pin = [this, engine](GroupId group) {
      return options_.layer_pin ? options_.layer_pin(*engine, group) : kTimestampMax;
    };
    GcFilter::Intervals discarded;
    if (options_.discarded) discarded = std::bind_front(options_.discarded, std::cref(*engine));
    return std::make_unique<RocksGcFilter>(engine, safe_point, context.is_full_compaction, pin,
                                           discarded);
  }

 private:
  const RocksEngineOptions options_;
  std::unique_ptr<RocksFiles> files_;
  // Null while the database opens: its compactions begin before that is done.
  std::atomic<const RocksEngine*> engine_ = nullptr;
};

absl::StatusOr<std::unique_ptr<RocksEngine>> RocksEngine::Open(const std::string& directory,
                                                               const RocksEngineOptions& options) {
  std::unique_ptr<RocksEngine> engine(new RocksEngine(directory, options));
  engine->filter_factory_ = std::make_shared<FilterFactory>(options);
  rocksdb::Options rocks;
  rocks.create_if_missing = true;
  auto files = raft::ReadInAttempts(rocksdb::FileSystem::Default(), engine->loop_reads_);
  if (options.on_failed_write) files = raft::WatchWrites(files, options.on_failed_write);
  engine->env_ = rocksdb::NewCompositeEnv(raft::GuardRecordTypes(raft::EncryptFiles(files)));
  rocks.env = engine->env_.get();
  rocks.max_bgerror_resume_count = 0;
  rocks.paranoid_checks = true;
  rocks.write_buffer_size = raft::StaggeredBufferBytes(options.write_buffer_bytes);
  // Two wait, one takes in what is written (database_load.h). From four that wait on RocksDB would
  // slow writes down.
  rocks.max_write_buffer_number = 5;
  rocks.listeners = {engine->load_, engine->deletes_};
  rocks.target_file_size_base = options.file_bytes;
  rocks.max_compaction_bytes = options.overlap_bytes;
  rocks.max_bytes_for_level_base = SmallBaseLevelBytes(options.file_bytes);
  rocks.max_background_flushes = 1;
  rocks.max_background_compactions = options.compaction_threads;
  // The process's pool has one more thread, for the Raft log.
  rocksdb::Env::Default()->IncBackgroundThreadsIfNeeded(options.compaction_threads + 1,
                                                        rocksdb::Env::LOW);
  rocks.avoid_unnecessary_blocking_io = true;  // a loop's reads remove no files
  // Where compactions lag, data is refused at the leader (disk_guard.h) long before RocksDB holds
  // up the loop; and what makes room, where they have none, is not slowed down.
  rocks.level0_slowdown_writes_trigger = 200;
  rocks.level0_stop_writes_trigger = 400;
  rocks.soft_pending_compaction_bytes_limit = 0;
  rocks.hard_pending_compaction_bytes_limit = 0;
  rocks.level_compaction_dynamic_level_bytes = true;
  rocks.compression = rocksdb::kLZ4Compression;
  // Level 0 is not compressed: writes wait for flushes, and a compaction soon rewrites its files.
  rocks.compression_per_level = {rocksdb::kNoCompression, rocksdb::kLZ4Compression};
  rocks.keep_log_file_num = 4;
  rocks.max_log_file_size = 1 << 20;
  rocks.max_open_files = options.open_files;
  rocks.bytes_per_sync = 1 << 20;
  rocks.prefix_extractor = std::make_shared<MvccPrefix>();
  rocks.memtable_factory = NewTreeMemtableFactory();
  rocks.allow_concurrent_memtable_write = false;  // its writers take turns
  rocks.memtable_prefix_bloom_size_ratio = 0.02;
  rocks.compaction_filter_factory = engine->filter_factory_;
  rocks.sst_partitioner_factory = engine->cuts_ = std::make_shared<FileCuts>();
  rocks.table_properties_collector_factories = {NewGarbageNotes(), NewNewestNotes(),
                                                NewBlobNotes()};
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = NewBlockCache(options.block_cache_bytes);
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  // A cache miss reads 4 KiB of a file's index or filter, instead of up to a megabyte.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.whole_key_filtering = false;
  table.format_version = 5;
  rocks.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  // These take effect with EnableBlobFiles. RocksDB's own garbage collection stays off, because it
  // rewrites old blobs in every compaction, garbage or not: see blob_gc.h.
  rocks.min_blob_size = kBlobBytesMin;
  rocks.blob_file_size = options.file_bytes;
  rocks.blob_compression_type = rocksdb::kLZ4Compression;
  rocks.blob_cache = table.block_cache;
  if (LacksBeginning(directory)) {
    return absl::DataLossError(absl::StrCat("storage: ", directory, "/CURRENT is missing"));
  }
  if (options.on_full_disk) {
    rocks.listeners.push_back(std::make_shared<FullDiskListener>(options.on_full_disk));
  }
  if (options.compaction_room != nullptr) {
    rocks.sst_file_manager = options.compaction_room->file_manager();
    rocks.listeners.push_back(options.compaction_room->listener());
  }
  raft::CompactionPace::Install(engine->pace_, &rocks);
  rocks.info_log = raft::NewInfoLog(directory, rocks);
  rocksdb::Status opened = raft::OpenDatabaseIn(directory, rocks, &engine->db_);
  if (!opened.ok()) return ConvertOpen(opened);
  engine->load_->Refresh(engine->db_.get());
  engine->filter_factory_->Use(engine.get());
  // What an interrupted snapshot left.
  std::error_code ignored;
  std::filesystem::remove_all(directory + "/staged", ignored);
  std::filesystem::create_directory(directory + "/staged", ignored);
  return engine;
}

RocksEngine::RocksEngine(std::string directory, const RocksEngineOptions& options)
    : directory_(std::move(directory)),
      file_bytes_(options.file_bytes),
      write_buffer_bytes_(options.write_buffer_bytes),
      large_write_buffer_bytes_(options.large_write_buffer_bytes),
      safe_point_(options.safe_point) {}

RocksEngine::~RocksEngine() {
  raft::Hurry hurry;
  kept_.clear();
  if (db_ != nullptr) db_->Close();
}

void RocksEngine::SetLoops(const std::vector<Loop*>& loops) {
  write_gate_.SetLoops(loops);
  kept_.clear();
  kept_.resize(loops.size());
  for (size_t i = 0; i < loops.size(); ++i) kept_[i].loop = loops[i];
}

RocksEngine::Kept* RocksEngine::kept() const {
  const Loop* loop = RunsLoop::Current();
  for (Kept& kept : kept_) {
    if (kept.loop == loop || kept.loop == nullptr) return &kept;
  }
  return nullptr;
}

// The kept iterator holds the memtables and files of its time: brought up to date when it is used,
// and given up when writes go on without it.
std::unique_ptr<Iterator> RocksEngine::NewPrefixIterator(const IterateOptions& options) const {
  Kept* mine = kept();
  std::unique_ptr<rocksdb::Iterator> it;
  if (mine != nullptr) {
    mine->writes_since = 0;
    it = std::move(mine->look_up);
  }
  if (it == nullptr || !it->Refresh().ok())
    it.reset(db_->NewIterator(PrefixIterator::ReadOptionsOf(nullptr)));
  return std::make_unique<PrefixIterator>(db_.get(), nullptr, options.lower, std::move(it),
                                          mine != nullptr ? &mine->look_up : nullptr);
}

std::unique_ptr<Iterator> RocksEngine::NewIterator(const IterateOptions& options) const {
  // Under load, nearly all reads do not write to this memory, which the loops share.
  if (options.fill_cache && reads_.load(std::memory_order_relaxed) < kCountedReadsMax) ++reads_;
  if (options.one_prefix && options.fill_cache) return NewPrefixIterator(options);
  return NewRocksIterator(db_.get(), filter_factory_->files(), nullptr, options);
}

absl::StatusOr<std::optional<std::string>> RocksEngine::Get(std::string_view key) const {
  return GetWith(db_.get(), rocksdb::ReadOptions(), key);
}

std::unique_ptr<WriteBatch> RocksEngine::NewBatch() { return std::make_unique<RocksBatch>(); }

absl::Status RocksEngine::Write(WriteBatch& batch) {
  Kept* mine = kept();
  if (mine != nullptr && ++mine->writes_since > kWritesWithoutLookUpMax) mine->look_up.reset();
  return WriteWithoutLog(batch);
}

absl::Status RocksEngine::WriteWithoutLog(WriteBatch& batch) {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  auto& rocks = static_cast<RocksBatch&>(batch);
  if (rocks.deleted_versions) deletes_->BeginWrite();
  rocksdb::Status written = db_->Write(options, &rocks.batch);
  if (rocks.deleted_versions)
    deletes_->EndWrite(*rocks.deleted_versions, db_->GetLatestSequenceNumber());
  return Convert(written);
}

std::unique_ptr<View> RocksEngine::Snapshot() {
  return std::make_unique<RocksView>(db_.get(), filter_factory_->files(), deletes_.get());
}

absl::StatusOr<std::optional<std::string>> RocksEngine::GetPersisted(std::string_view key) const {
  rocksdb::ReadOptions options;
  options.read_tier = rocksdb::kPersistedTier;
  return GetWith(db_.get(), options, key);
}

absl::Status RocksEngine::Flush() {
  raft::Hurry hurry;
  GiveUpKept();
  return Convert(db_->Flush(rocksdb::FlushOptions()));
}

absl::StatusOr<std::unique_ptr<Staging>> RocksEngine::NewStaging(std::string_view begin,
                                                                 std::string_view end) {
  std::string path = absl::StrCat(directory_, "/staged/", next_staging_++);
  return std::make_unique<RocksStaging>(db_->GetOptions(), file_bytes_, path, begin, end);
}

// Where anything lay below them, new files would all go into level 0: each look-up opens every one
// there, and from so many on RocksDB holds writes up. In an empty range they go to the bottom.
absl::Status RocksEngine::MakeWay(Staging* staging) {
  raft::Hurry hurry;
  auto& staged = static_cast<RocksStaging&>(*staging);
  absl::Status status = staged.Finish();
  if (!status.ok()) return status;
  rocksdb::Slice first = S(staged.begin());
  rocksdb::Slice last = S(staged.end());
  rocksdb::WriteOptions write;
  write.disableWAL = true;
  // The compaction below also rewrites the data of other groups, which takes many seconds.
  if (auto keys = KeysOfUnusedRange(db_.get(), staged.begin(), staged.end())) {
    RocksBatch batch;
    for (const std::string& key : *keys) batch.Delete(key);
    status = WriteWithoutLog(batch);
    if (status.ok()) status = Convert(db_->Flush(rocksdb::FlushOptions()));
    if (status.ok()) cuts_->MakeGap(db_.get(), first.ToString(), last.ToString());
    return status;
  }
  deletes_->BeginWrite();
  status = Convert(db_->DeleteRange(write, db_->DefaultColumnFamily(), first, last));
  deletes_->EndWrite({first.ToString(), last.ToString()}, db_->GetLatestSequenceNumber());
  if (status.ok()) status = Convert(db_->Flush(rocksdb::FlushOptions()));
  if (!status.ok()) return status;
  // All is hidden, durably: in which order it goes does not matter now.
  // Only a compaction counts the blobs of the keys that it drops as garbage.
  if (!EnclosesBlobReferences(db_.get(), staged.begin(), staged.end())) {
    status = Convert(rocksdb::DeleteFilesInRange(db_.get(), db_->DefaultColumnFamily(), &first,
                                                 &last, /*include_end=*/false));
  }
  if (!status.ok()) return status;
  // Recently flushed files remain. If their compaction has no room or is cancelled, the new files
  // are ingested into a higher level.
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  rocksdb::Status compacted = db_->CompactRange(options, &first, &last);
  if (compacted.ok()) cuts_->MakeGap(db_.get(), first.ToString(), last.ToString());
  bool skipped = compacted.IsCompactionTooLarge() || compacted.IsManualCompactionPaused();
  return skipped ? absl::OkStatus() : Convert(compacted);
}

absl::Status RocksEngine::Ingest(std::unique_ptr<Staging> staging) {
  auto& staged = static_cast<RocksStaging&>(*staging);
  absl::Status status = staged.finished() ? absl::OkStatus() : MakeWay(&staged);
  if (!status.ok()) return status;
  return IngestFiles(staged.paths(),
                     [](absl::FunctionRef<absl::Status()> ingest) { return ingest(); });
}

absl::StatusOr<std::unique_ptr<Staging>> RocksEngine::NewAddition() {
  std::string path = absl::StrCat(directory_, "/staged/", next_staging_++, ".sst");
  return RocksAddition::Open(db_->GetOptions(), std::move(path));
}

absl::Status RocksEngine::IngestAddition(std::unique_ptr<Staging> addition, IngestionGuard guard) {
  absl::Status status = addition->Finish();
  if (!status.ok()) return status;
  const rocksdb::ExternalSstFileInfo& file = static_cast<RocksAddition&>(*addition).info();
  // A gap costs the rewrite of one file, which a small addition does not repay.
  if (file.file_size >= file_bytes_ / 8) {
    raft::Hurry hurry;
    cuts_->MakeGap(db_.get(), file.smallest_key, file.largest_key);
  }
  return IngestFiles({file.file_path}, guard);
}

// RocksDB holds up all writers while it takes the files in. That is a sync of its manifest, unless
// something near the range is in memory and has to be flushed: so it is flushed before, and only if
// there is something again and again RocksDB does it.
absl::Status RocksEngine::IngestFiles(const std::vector<std::string>& paths, IngestionGuard guard) {
  constexpr int kAttemptsMax = 5;
  raft::Hurry hurry;
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.snapshot_consistency = true;
  options.allow_global_seqno = true;
  options.write_global_seqno = false;
  for (int attempt = 1;; ++attempt) {
    options.allow_blocking_flush = attempt == kAttemptsMax;
    bool needs_flush = false;
    auto ingest = [&] {
      rocksdb::Status ingested = db_->IngestExternalFile(paths, options);
      needs_flush = ingested.IsInvalidArgument() && !options.allow_blocking_flush;
      return Convert(ingested);
    };
    absl::Status status = write_gate_.WhileClosed([&] { return guard(ingest); });
    if (!needs_flush) return status;
    absl::Status flushed = Convert(db_->Flush(rocksdb::FlushOptions()));
    if (!flushed.ok()) return flushed;
  }
}

absl::Status RocksEngine::Compact(std::string_view begin, std::string_view end) {
  // CompactRange flushes only for keys in the range, not for a range deletion.
  absl::Status flushed = Convert(db_->Flush(rocksdb::FlushOptions()));
  if (!flushed.ok()) return flushed;
  rocksdb::Slice first = S(begin);
  rocksdb::Slice last = S(end);
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  rocksdb::Status compacted = db_->CompactRange(options, &first, &last);
  if (compacted.ok()) return absl::OkStatus();
  // The disk may have no room for the compaction's input.
  DeletedFiles deleted(db_.get());
  if (db_->Flush(rocksdb::FlushOptions()).ok()) deleted.Remove();
  return Convert(db_->CompactRange(options, &first, &last));
}

// RocksDB stops all writers while it syncs its file of options.
absl::Status RocksEngine::SetOptions(const std::unordered_map<std::string, std::string>& options) {
  return write_gate_.WhileClosed([&] { return Convert(db_->SetOptions(options)); });
}

absl::Status RocksEngine::EnableBlobFiles() { return SetOptions({{"enable_blob_files", "true"}}); }

absl::Status RocksEngine::SetShape(Shape shape) {
  uint64_t buffer = shape == Shape::kSmall ? write_buffer_bytes_ : large_write_buffer_bytes_;
  int flushed_files = shape == Shape::kSmall ? 4 : shape == Shape::kLarge ? 8 : 32;
  uint64_t base = SmallBaseLevelBytes(file_bytes_);
  if (shape != Shape::kSmall) {
    uint64_t counted_buffer = std::min<uint64_t>(buffer, 64 << 20);
    base = std::max(base, counted_buffer * flushed_files * 2);
  }
  pace_->set_flushed_files_max(std::min(2 * flushed_files, raft::kSlowdownFiles));
  return SetOptions({{"write_buffer_size", std::to_string(raft::StaggeredBufferBytes(buffer))},
                     {"level0_file_num_compaction_trigger", std::to_string(flushed_files)},
                     {"max_bytes_for_level_base", std::to_string(base)}});
}

void RocksEngine::ReleaseFiles() { GiveUpKept(); }

absl::Status RocksEngine::CompactAll() {
  raft::Hurry hurry;
  rocksdb::CompactRangeOptions options;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  return Convert(db_->CompactRange(options, nullptr, nullptr));
}

uint64_t RocksEngine::Property(const std::string& name) const {
  uint64_t value = 0;
  db_->GetIntProperty(name, &value);
  return value;
}

}  // namespace kvd::storage
