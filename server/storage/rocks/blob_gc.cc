#include "server/storage/rocks/blob_gc.h"

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/storage/engine/checked_iterator.h"

namespace kvd::storage {
namespace {

// Blob files are emptied in batches. Each batch may rewrite all SST files, so it grows with them.
constexpr uint64_t kBlobBatchBytesMin = 256 << 20;
constexpr uint64_t kBlobBatchPerSstByte = 4;
constexpr uint64_t kSmallBlobFileBytes = 1 << 20;
constexpr uint64_t kSmallBlobFilesMax = 32;

// With the blob files from the oldest to the newest.
rocksdb::ColumnFamilyMetaData ListFiles(rocksdb::DB* db) {
  rocksdb::ColumnFamilyMetaData family;
  db->GetColumnFamilyMetaData(&family);
  std::ranges::sort(family.blob_files, {}, &rocksdb::BlobMetaData::blob_file_number);
  return family;
}

// RocksDB can empty only the oldest blob files. Returns the number of the last file of the next
// batch, or 0 if no run of oldest files has enough garbage or too many small files, or if
// the first file does not fit.
uint64_t ChooseLastVictim(const rocksdb::ColumnFamilyMetaData& family, uint64_t newest_file,
                          double garbage_share_min, uint64_t live_bytes_max) {
  uint64_t total = 0, garbage = 0, last_fitting = 0, chosen = 0, count = 0;
  for (const rocksdb::BlobMetaData& file : family.blob_files) {
    if (file.blob_file_number > newest_file) break;
    total += file.total_blob_bytes;
    garbage += file.garbage_blob_bytes;
    if (total - garbage <= live_bytes_max) last_fitting = file.blob_file_number;
    bool pays = static_cast<double>(garbage) >= garbage_share_min * static_cast<double>(total);
    if (pays && file.garbage_blob_bytes > 0) chosen = last_fitting;
    // Merging leaves up to one blob file for each SST file, so that many are tolerated twice.
    if (++count > kSmallBlobFilesMax + 2 * family.file_count + total / kSmallBlobFileBytes)
      chosen = last_fitting;
  }
  return chosen;
}

// An SST file that refers to a blob file up to this number, from the highest level; or null.
const rocksdb::SstFileMetaData* FindReferrer(const rocksdb::ColumnFamilyMetaData& family,
                                             uint64_t last_victim) {
  for (const rocksdb::LevelMetaData& level : family.levels) {
    for (const rocksdb::SstFileMetaData& file : level.files) {
      if (file.oldest_blob_file_number != 0 && file.oldest_blob_file_number <= last_victim)
        return &file;
    }
  }
  return nullptr;
}

bool CompactKeys(rocksdb::DB* db, rocksdb::CompactRangeOptions options, const rocksdb::Slice& first,
                 const rocksdb::Slice& last) {
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.exclusive_manual_compaction = false;
  options.allow_write_stall = true;
  return db->CompactRange(options, &first, &last).ok();
}

}  // namespace

bool BlobGc::Step(uint64_t spare_bytes) {
  if (!std::exchange(planned_, true)) return Plan();
  if (steps_.empty()) return Relocate(spare_bytes);
  CompactionStep step = std::move(steps_.front());
  steps_.pop_front();
  return Examine(step, spare_bytes);
}

bool BlobGc::Plan() {
  if (engine_->Property("rocksdb.num-blob-files") == 0) return false;
  // Compactions see neither deletions nor a new safe point before these are flushed.
  rocksdb::FlushOptions flush;
  flush.allow_write_stall = true;
  if (options_.find_garbage && !engine_->db()->Flush(flush).ok()) return false;
  rocksdb::ColumnFamilyMetaData family = ListFiles(engine_->db());
  if (family.blob_files.empty()) return false;
  newest_file_ = family.blob_files.back().blob_file_number;
  if (!options_.find_garbage) return true;
  std::vector<SortedFile> files;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    for (const rocksdb::SstFileMetaData& file : level.files)
      files.push_back({level.level, file.smallestkey, file.largestkey, file.size});
  }
  auto base_level = static_cast<int>(engine_->Property("rocksdb.base-level"));
  for (CompactionStep& step : PlanCompactions(files, base_level)) steps_.push_back(std::move(step));
  return true;
}

bool BlobGc::Examine(const CompactionStep& step, uint64_t spare_bytes) {
  // Where SST files outweigh their blobs, RocksDB's own compactions bound the garbage.
  if (step.bytes > spare_bytes ||
      engine_->BlobBytes(step.first_key, KeyAfter(step.last_key)) < step.bytes)
    return true;
  if (!step.merges && !engine_->HoldsGarbage(step.first_key, step.last_key)) return true;
  examined_bytes_ += step.bytes;
  return CompactKeys(engine_->db(), {}, step.first_key, step.last_key);
}

bool BlobGc::Relocate(uint64_t spare_bytes) {
  rocksdb::ColumnFamilyMetaData family = ListFiles(engine_->db());
  const rocksdb::SstFileMetaData* referrer = FindReferrer(family, last_victim_);
  if (referrer == nullptr) {
    // A batch frees nothing until its end. Half of the space is left to SST files and new writes.
    uint64_t batch = std::max(kBlobBatchBytesMin, kBlobBatchPerSstByte * family.size);
    last_victim_ = ChooseLastVictim(family, newest_file_, options_.garbage_share_min,
                                    std::min(batch, spare_bytes / 2));
    referrer = FindReferrer(family, last_victim_);
  }
  if (referrer == nullptr || referrer->size > spare_bytes) return false;
  if (std::exchange(compacted_file_, referrer->file_number) == referrer->file_number) return false;
  auto victims = std::ranges::count_if(family.blob_files, [this](const auto& file) {
    return file.blob_file_number <= last_victim_;
  });
  rocksdb::CompactRangeOptions options;
  options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
  // RocksDB multiplies this by the number of blob files and rounds down.
  options.blob_garbage_collection_age_cutoff = std::min(
      1.0, (static_cast<double>(victims) + 0.5) / static_cast<double>(family.blob_files.size()));
  return CompactKeys(engine_->db(), options, referrer->smallestkey, referrer->largestkey);
}

}  // namespace kvd::storage
