// How much there is of a range, as RocksDB can tell without reading it.
#include <lz4.h>
#include <rocksdb/db.h>
#include <rocksdb/table_properties.h>

#include <algorithm>

#include "server/storage/rocks/blob_note.h"
#include "server/storage/rocks/garbage_notes.h"
#include "server/storage/rocks/rocks_adapters.h"
#include "server/storage/rocks/rocks_engine.h"

namespace kvd::storage {
namespace {

uint64_t SizeOf(rocksdb::DB* db, const rocksdb::Range& range, bool with_memory) {
  rocksdb::SizeApproximationOptions options;
  options.include_memtables = with_memory;
  options.files_size_error_margin = 0.1;
  uint64_t bytes = 0;
  auto status = db->GetApproximateSizes(options, db->DefaultColumnFamily(), &range, 1, &bytes);
  return status.ok() ? bytes : 0;
}

// Of rows from there on, few of them.
double MeanRowBytes(Iterator* it) {
  constexpr int kRowsMax = 32;
  constexpr size_t kBytesMax = 64 << 10;
  int rows = 0;
  size_t bytes = 0;
  for (; it->Valid() && rows < kRowsMax && bytes < kBytesMax; it->Next(), ++rows)
    bytes += it->key().size() + it->value().size();
  return static_cast<double>(bytes) / std::max(rows, 1);
}

// How many times larger than these is what is in the files that reach over the key.
double ExpansionAt(rocksdb::DB* db, const rocksdb::Slice& key) {
  rocksdb::Range range(key, key);
  rocksdb::TablePropertiesCollection files;
  auto status = db->GetPropertiesOfTablesInRange(db->DefaultColumnFamily(), &range, 1, &files);
  double raw = 0, stored = 0;
  for (const auto& [name, properties] : files) {
    raw += static_cast<double>(properties->raw_key_size + properties->raw_value_size);
    stored += static_cast<double>(properties->data_size);
  }
  return status.ok() && stored > 0 ? std::max(1.0, raw / stored) : 1;
}

// The ratio of a value's size to its size in a blob file; 1 for a value that is too small for one.
double BlobExpansionOf(std::string_view value) {
  constexpr size_t kSampleBytes = 64 << 10;
  if (value.size() < kBlobBytesMin) return 1;
  auto bytes = static_cast<int>(std::min(value.size(), kSampleBytes));
  int bound = LZ4_compressBound(bytes);
  std::string packed(static_cast<size_t>(bound), '\0');
  int packed_bytes = LZ4_compress_default(value.data(), packed.data(), bytes, bound);
  return std::max(1.0, static_cast<double>(bytes) / std::max(packed_bytes, 1));
}

}  // namespace

uint64_t RocksEngine::BlobBytes(std::string_view begin, std::string_view end) const {
  if (begin >= end || Property("rocksdb.num-blob-files") == 0) return 0;
  rocksdb::Range range(S(begin), S(end));
  rocksdb::TablePropertiesCollection files;
  // After a failure the files that were read still count.
  (void)db_->GetPropertiesOfTablesInRange(db_->DefaultColumnFamily(), &range, 1, &files);
  uint64_t bytes = 0;
  for (const auto& [name, properties] : files) bytes += BlobBytesIn(*properties, begin, end);
  return bytes;
}

uint64_t RocksEngine::ApproximateBytes(std::string_view begin, std::string_view end) const {
  return SizeOf(db_.get(), rocksdb::Range(S(begin), S(end)), /*with_memory=*/true) +
         BlobBytes(begin, end);
}

uint64_t RocksEngine::RawBytes(std::string_view begin, std::string_view end) const {
  auto it =
      SeekFirst({.lower = std::string(begin), .upper = std::string(end), .fill_cache = false});
  if (!it->Valid()) return 0;
  rocksdb::Range range(S(begin), S(end));
  double expansion = ExpansionAt(db_.get(), S(it->key()));
  double files = expansion * static_cast<double>(SizeOf(db_.get(), range, /*with_memory=*/false));
  if (uint64_t blobs = BlobBytes(begin, end); blobs != 0)
    files += BlobExpansionOf(it->value()) * static_cast<double>(blobs);
  // Of a part of a buffer RocksDB knows how many rows it has, and takes them for average ones.
  uint64_t rows = 0, bytes = 0;
  db_->GetApproximateMemTableStats(range, &rows, &bytes);
  double memory = rows == 0 ? 0 : static_cast<double>(rows) * MeanRowBytes(it.get());
  // One large value would distort the mean.
  memory = std::min(memory, static_cast<double>(Property("rocksdb.cur-size-all-mem-tables")));
  return static_cast<uint64_t>(files + memory);
}

uint64_t RocksEngine::DiskBytes() const {
  return Property("rocksdb.total-sst-files-size") + Property("rocksdb.total-blob-file-size");
}

bool RocksEngine::HoldsGarbage(std::string_view first_key, std::string_view last_key) const {
  if (!safe_point_) return false;
  rocksdb::Range range(S(first_key), S(last_key));
  rocksdb::TablePropertiesCollection files;
  auto found = db_->GetPropertiesOfTablesInRange(db_->DefaultColumnFamily(), &range, 1, &files);
  if (!found.ok()) return true;
  auto safe_point = [this](GroupId group) { return safe_point_(*this, group); };
  return std::any_of(files.begin(), files.end(), [&](const auto& file) {
    return storage::HoldsGarbage(*file.second, safe_point);
  });
}

}  // namespace kvd::storage
