// The engine on RocksDB, without a WAL: the Raft log replays what was not flushed. Point reads go
// through a bloom filter over whole MVCC prefixes; compactions drop what the safe point allows.
#pragma once

#include <rocksdb/iterator.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "proto/foundation/runtime/loop.h"
#include "proto/types/timestamp.h"
#include "raft/rocks/compaction_pace.h"
#include "raft/rocks/database_load.h"
#include "server/storage/engine/engine.h"
#include "server/storage/engine/write_gate.h"
#include "server/storage/mvcc/time_interval.h"
#include "server/storage/rocks/compaction_room.h"
#include "server/storage/rocks/sst/unflushed_deletes.h"

namespace rocksdb {
class Env;
class DB;
class Iterator;
class Cache;
}  // namespace rocksdb

namespace kvd::storage {

// The smallest value that is stored in a blob file: docs/internals/large-values.md.
inline constexpr size_t kBlobBytesMin = 16 << 10;

class FileCuts;

struct RocksEngineOptions {
  size_t block_cache_bytes = 256 << 20;
  size_t write_buffer_bytes = 64 << 20;
  // Reads the durable safe point of a group from its meta record; used by compactions, on any
  // thread.
  std::function<Timestamp(const Engine&, GroupId)> safe_point;
  // Reads the pin of a group's layers likewise; see GcFilter. Optional.
  std::function<Timestamp(const Engine&, GroupId)> layer_pin = {};
  // Reads the discarded intervals of a group likewise. Optional.
  std::function<std::vector<TimeInterval>(const Engine&, GroupId)> discarded = {};
  // Of sorted files, staged ones too: with how much room a compaction can do something.
  size_t file_bytes = 64 << 20;
  // So much of the next level a file may overlap: its compaction reads no more, and needs no more
  // room. 0: as much as 25 files hold.
  size_t overlap_bytes = 0;
  // Bounds compactions; may be null. Outlives the engine.
  const CompactionRoom* compaction_room = nullptr;
  // Told, on any thread, that a flush or compaction found the disk full: nothing is flushed from
  // there.
  std::function<void(const std::string&)> on_full_disk;
  // Told, on any thread, that a write or sync failed for another reason: what is on the disk can no
  // longer be known.
  std::function<void(const std::string&)> on_failed_write;
  size_t large_write_buffer_bytes = 64 << 20;  // see RocksEngine::SetShape
  int compaction_threads = 1;
  int open_files = 1024;
};

class RocksEngine : public Engine {
 public:
  // DATA_LOSS if what is there is damaged.
  static absl::StatusOr<std::unique_ptr<RocksEngine>> Open(const std::string& directory,
                                                           const RocksEngineOptions& options);
  ~RocksEngine() override;

  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override;
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  std::unique_ptr<WriteBatch> NewBatch() override;
  bool WouldStall() override {
    return write_gate_.closed() || load_->TooManyFullBuffers(db_.get());
  }
  absl::Status Write(WriteBatch& batch) override;
  std::unique_ptr<View> Snapshot() override;
  absl::StatusOr<std::optional<std::string>> GetPersisted(std::string_view key) const override;
  absl::Status Flush() override;
  absl::StatusOr<std::unique_ptr<Staging>> NewStaging(std::string_view begin,
                                                      std::string_view end) override;
  absl::Status Ingest(std::unique_ptr<Staging> staging) override;
  absl::Status MakeWay(Staging* staging) override;
  absl::StatusOr<std::unique_ptr<Staging>> NewAddition() override;
  absl::Status IngestAddition(std::unique_ptr<Staging> addition, IngestionGuard guard) override;
  absl::Status Compact(std::string_view begin, std::string_view end) override;
  void ReleaseFiles() override;
  uint64_t DiskBytes() const override;
  uint64_t ApproximateBytes(std::string_view begin, std::string_view end) const override;
  uint64_t RawBytes(std::string_view begin, std::string_view end) const override;

  // Each of these loops keeps an iterator for its look-ups of one key; before they run. Until then
  // one thread alone uses the engine.
  void SetLoops(const std::vector<Loop*>& loops);

  // Changes options of RocksDB. Thread-safe; waits for the disk.
  absl::Status SetOptions(const std::unordered_map<std::string, std::string>& options);
  // Flushes and compactions write large values to blob files from now on, until the engine is
  // closed. Requires: kBulkClusterVersion is in force. Thread-safe; waits for the disk.
  absl::Status EnableBlobFiles();
  // From one shape to the next, compactions are rarer and larger: they rewrite less, but need more
  // disk space. With kLoading, so many flushed files wait that reads become slower.
  enum class Shape { kSmall, kLarge, kLoading };
  // Thread-safe; waits for the disk.
  absl::Status SetShape(Shape shape);
  // The number of reads since the previous call, counted up to kCountedReadsMax. Thread-safe.
  int TakeReads() { return reads_.exchange(0); }
  static constexpr int kCountedReadsMax = 256;
  // The part of ApproximateBytes that is in blob files. Thread-safe.
  uint64_t BlobBytes(std::string_view begin, std::string_view end) const;

  // Whether a compaction of the sorted files that overlap these keys alone would drop something.
  // May wait for the disk.
  bool HoldsGarbage(std::string_view first_key, std::string_view last_key) const;
  // Compacts everything, so that all garbage below the safe points goes. Blocks.
  absl::Status CompactAll();
  // A RocksDB property as a number; 0 if unknown. Thread-safe.
  uint64_t Property(const std::string& name) const;
  rocksdb::DB* db() const { return db_.get(); }
  const raft::DatabaseLoad& load() const { return *load_; }
  // How often a loop has waited for a sorted file.
  uint64_t loop_reads() const { return *loop_reads_; }

 private:
  class FilterFactory;

  // So many writes without a look-up end the life of the kept iterator.
  static constexpr int kWritesWithoutLookUpMax = 64;

  RocksEngine(std::string directory, const RocksEngineOptions& options);
  std::unique_ptr<Iterator> NewPrefixIterator(const IterateOptions& options) const;
  absl::Status WriteWithoutLog(WriteBatch& batch);  // on any thread
  absl::Status IngestFiles(const std::vector<std::string>& paths, IngestionGuard guard);

  const std::string directory_;
  const size_t file_bytes_;
  const size_t write_buffer_bytes_;
  const size_t large_write_buffer_bytes_;
  const std::function<Timestamp(const Engine&, GroupId)> safe_point_;
  std::shared_ptr<FilterFactory> filter_factory_;
  std::shared_ptr<FileCuts> cuts_;
  std::unique_ptr<rocksdb::Env> env_;
  const std::shared_ptr<std::atomic<uint64_t>> loop_reads_ =
      std::make_shared<std::atomic<uint64_t>>();
  const std::shared_ptr<raft::DatabaseLoad> load_ = std::make_shared<raft::DatabaseLoad>();
  const std::shared_ptr<UnflushedDeletes> deletes_ = std::make_shared<UnflushedDeletes>();
  const std::shared_ptr<raft::CompactionPace> pace_ = std::make_shared<raft::CompactionPace>();
  mutable std::atomic<int> reads_ = 0;
  std::unique_ptr<rocksdb::DB> db_;
  // An iterator that is kept for the next look-up of one key, and how often its loop has written
  // since.
  struct Kept {
    const Loop* loop = nullptr;
    std::unique_ptr<rocksdb::Iterator> look_up;
    int writes_since = 0;
  };
  // Of the loop that runs on this thread; null if it runs none.
  Kept* kept() const;
  void GiveUpKept() {
    if (Kept* mine = kept()) mine->look_up.reset();
  }
  mutable std::vector<Kept> kept_ = std::vector<Kept>(1);
  std::atomic<uint64_t> next_staging_ = 1;
  WriteGate write_gate_;
};

}  // namespace kvd::storage
