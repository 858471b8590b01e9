#include "server/daemon/disk/reclaimer.h"

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "raft/rocks/compaction_pace.h"
#include "server/storage/engine/compaction_plan.h"
#include "server/storage/rocks/blob_gc.h"
#include "server/storage/rocks/deleted_files.h"

namespace kvd::server {
namespace {

constexpr Duration kPauseMin = std::chrono::seconds(1);
// A pass takes at most this part of the time, one in so many, unless it is long.
constexpr int kPauseFactor = 5;
constexpr Duration kPauseMax = std::chrono::seconds(10);
// With enough room for so long.
constexpr Duration kRestAfter = std::chrono::milliseconds(500);
// Where what was flushed can't be compacted, it waits in memory rather than in ever more files.
constexpr uint64_t kFlushedFilesMax = 100;
constexpr uint64_t kFlushLeavesBytes = 4 << 20;
// The compactions of the pass have found the garbage already, and a small gain is worth a rewrite.
constexpr storage::BlobGcOptions kUrgentBlobGc = {.find_garbage = false, .garbage_share_min = 0.1};

uint64_t Property(rocksdb::DB* db, const char* name) {
  uint64_t value = 0;
  db->GetIntProperty(name, &value);
  return value;
}

// Automatic compactions are tried again and again where they have no room, and take the thread
// meanwhile.
void SetAutomatic(storage::RocksEngine* engine, raft::RocksLogStore* log, bool on) {
  const std::unordered_map<std::string, std::string> options = {
      {"disable_auto_compactions", on ? "false" : "true"}};
  (void)engine->SetOptions(options);
  (void)log->db()->SetOptions(options);
}

class ReclaimJob : public Job {
 public:
  ReclaimJob(raft::RocksLogStore* log, storage::RocksEngine* engine, storage::Disk* disk,
             uint64_t floor_bytes, bool pause, std::shared_ptr<const std::atomic<bool>> wanted,
             std::function<void()> done)
      : log_(log),
        engine_(engine),
        disk_(disk),
        floor_bytes_(floor_bytes),
        pause_(pause),
        wanted_(std::move(wanted)),
        done_(std::move(done)),
        blobs_(engine, kUrgentBlobGc) {}

  bool Step() override {
    if (!flushed_) {
      if (pause_) SetAutomatic(engine_, log_, false);
      storage::DeletedFiles deleted(engine_->db());
      if (Flush(engine_->db(), engine_->load())) deleted.Remove();
      Flush(log_->db(), log_->load());
      log_->DropCutFiles();
      // Most of the log was cut off: its compactions read much and write little.
      Plan(log_->db());
      Plan(engine_->db());
      flushed_ = true;
      return true;
    }
    if (!*wanted_ || (steps_.empty() && !CollectBlobs())) {
      done_();
      return false;
    }
    if (steps_.empty()) return true;
    log_->DropCutFiles();  // the log is cut further as the state reaches the disk
    Compact(steps_.front().first, steps_.front().second);
    steps_.pop_front();
    return true;
  }

 private:
  const raft::Hurry hurry_;  // deletes wait for the room that this makes
  // Failures are the database's to report: its errors end the process.
  bool Flush(rocksdb::DB* db, const raft::DatabaseLoad& load) {
    if (load.flushed_files() > kFlushedFilesMax) return false;
    uint64_t bytes = Property(db, "rocksdb.cur-size-all-mem-tables");
    if (disk_->FreeBytes() <= bytes + kFlushLeavesBytes) return false;
    rocksdb::FlushOptions options;
    options.allow_write_stall = true;  // or it would wait for compactions, which may not come
    return db->Flush(options).ok();
  }

  void Plan(rocksdb::DB* db) {
    std::vector<rocksdb::LiveFileMetaData> found;
    db->GetLiveFilesMetaData(&found);
    auto base_level = static_cast<int>(Property(db, "rocksdb.base-level"));
    std::vector<storage::SortedFile> files;
    for (auto& file : found)
      files.push_back(
          {file.level, std::move(file.smallestkey), std::move(file.largestkey), file.size});
    for (storage::CompactionStep& step : storage::PlanCompactions(files, base_level))
      steps_.emplace_back(db, std::move(step));
  }

  // Of the log, DropCutFiles takes away what a file holds alone.
  bool HoldsGarbage(rocksdb::DB* db, const storage::CompactionStep& step) {
    return db == engine_->db() && engine_->HoldsGarbage(step.first_key, step.last_key);
  }

  // The space that a compaction must leave free.
  uint64_t BytesToLeave(uint64_t free) const {
    bool gone = free + disk_->ReserveBytes() < floor_bytes_;
    return gone ? floor_bytes_ / 2 : floor_bytes_ + floor_bytes_ / 4;
  }

  // Returns false when there is nothing more to collect.
  bool CollectBlobs() {
    uint64_t garbage = Property(engine_->db(), "rocksdb.live-blob-file-garbage-size");
    if (garbage == 0) return false;
    if (garbage > disk_->ReserveBytes()) disk_->ReleaseReserve();
    uint64_t free = disk_->FreeBytes();
    uint64_t spare = free - std::min(free, BytesToLeave(free));
    disk_->LimitCompactions(spare);
    return blobs_.Step(spare);
  }

  void Compact(rocksdb::DB* db, const storage::CompactionStep& step) {
    if (!step.merges && !HoldsGarbage(db, step)) return;
    uint64_t free = disk_->FreeBytes();
    uint64_t left = BytesToLeave(free);
    uint64_t needed = step.bytes + left;
    if (free < needed && free + disk_->ReserveBytes() >= needed) {
      disk_->ReleaseReserve();
      free = disk_->FreeBytes();
    }
    if (free < needed) return;
    disk_->LimitCompactions(free - left);
    rocksdb::CompactRangeOptions options;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    options.exclusive_manual_compaction = false;
    options.allow_write_stall = true;
    rocksdb::Slice first(step.first_key), last(step.last_key);
    (void)db->CompactRange(options, &first, &last);
  }

  raft::RocksLogStore* const log_;
  storage::RocksEngine* const engine_;
  storage::Disk* const disk_;
  const uint64_t floor_bytes_;
  const bool pause_;
  const std::shared_ptr<const std::atomic<bool>> wanted_;  // until there is room again
  const std::function<void()> done_;
  storage::BlobGc blobs_;
  bool flushed_ = false;
  std::deque<std::pair<rocksdb::DB*, storage::CompactionStep>> steps_;
};

}  // namespace

void CancelCompactions(raft::RocksLogStore* log, storage::RocksEngine* engine) {
  engine->db()->DisableManualCompaction();
  log->db()->DisableManualCompaction();
}

void Reclaimer::Want() {
  engine_->ReleaseFiles();
  wanted_ = loop_->Now();
  *room_is_short_ = true;
  if (running_ || wanted_ < next_) return;
  bool pause = !std::exchange(paused_, true);
  Run(std::make_unique<ReclaimJob>(log_, engine_, disk_, floor_bytes_, pause, room_is_short_,
                                   WhenDone()));
}

void Reclaimer::Rest() {
  *room_is_short_ = false;
  if (running_) return;
  if (!paused_) {
    if (loop_->Now() < next_) return;
    Run(MakeJob([log = log_, done = WhenDone()] {
      log->DropCutFiles();
      done();
    }));
  } else if (loop_->Now() >= wanted_ + kRestAfter) {
    paused_ = false;
    Run(MakeJob([log = log_, engine = engine_, done = WhenDone()] {
      SetAutomatic(engine, log, true);
      done();
    }));
  }
}

void Reclaimer::Run(std::unique_ptr<Job> job) {
  running_ = true;
  began_ = loop_->Now();
  worker_->Run(std::move(job));
}

std::function<void()> Reclaimer::WhenDone() {
  auto done = [this] {
    running_ = false;
    Duration pause =
        std::clamp<Duration>(kPauseFactor * (loop_->Now() - began_), kPauseMin, kPauseMax);
    next_ = loop_->Now() + pause;
  };
  return Posted(loop_, lifetime_.Bind(done));
}

}  // namespace kvd::server
