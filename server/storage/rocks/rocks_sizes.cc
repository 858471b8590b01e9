// How much there is of a range, as RocksDB can tell without reading it.
#include <rocksdb/db.h>
#include <rocksdb/table_properties.h>

#include <algorithm>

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

}  // namespace

uint64_t RocksEngine::ApproximateBytes(std::string_view begin, std::string_view end) const {
  return SizeOf(db_.get(), rocksdb::Range(S(begin), S(end)), /*with_memory=*/true);
}

uint64_t RocksEngine::RawBytes(std::string_view begin, std::string_view end) const {
  IterateOptions options;
  options.lower = begin;
  options.upper = end;
  options.fill_cache = false;
  auto it = NewIterator(options);
  it->Seek(begin);
  if (!it->Valid()) return 0;
  rocksdb::Range range(S(begin), S(end));
  double expansion = ExpansionAt(db_.get(), S(it->key()));
  double files = expansion * static_cast<double>(SizeOf(db_.get(), range, /*with_memory=*/false));
  // Of a part of a buffer RocksDB knows how many rows it has, and takes them for average ones.
  uint64_t rows = 0, bytes = 0;
  db_->GetApproximateMemTableStats(range, &rows, &bytes);
  double memory = rows == 0 ? 0 : static_cast<double>(rows) * MeanRowBytes(it.get());
  return static_cast<uint64_t>(files + memory);
}

uint64_t RocksEngine::DiskBytes() const { return Property("rocksdb.total-sst-files-size"); }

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
