#include "server/storage/rocks/unused_range.h"

#include <rocksdb/metadata.h>

#include <memory>

#include "server/storage/rocks/rocks_adapters.h"

namespace kvd::storage {
namespace {

bool MayHaveRangeTombstone(rocksdb::DB* db, const rocksdb::Range& range) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  rocksdb::TablePropertiesCollection tables;
  if (!db->GetPropertiesOfTablesInRange(db->DefaultColumnFamily(), &range, 1, &tables).ok())
    return true;
  for (const rocksdb::LiveFileMetaData& file : files) {
    // The tombstones of a neighbour's snapshot only touch the range.
    if (file.largestkey <= V(range.start) || file.smallestkey >= V(range.limit)) continue;
    auto table = tables.find(file.db_path + file.name);
    if (table == tables.end() || table->second->num_range_deletions > 0) return true;
  }
  return false;
}

bool CompactsIntoOnlyLevel(rocksdb::DB* db) {
  uint64_t base_level = 0, running = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &base_level);
  db->GetIntProperty(rocksdb::DB::Properties::kNumRunningCompactions, &running);
  return running > 0 && static_cast<int>(base_level) + 1 == db->NumberLevels();
}

}  // namespace

std::optional<std::vector<std::string>> KeysOfUnusedRange(rocksdb::DB* db, std::string_view begin,
                                                          std::string_view end) {
  constexpr size_t kKeysMax = 8;
  rocksdb::Range range(S(begin), S(end));
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.ignore_range_deletions = true;
  options.max_skippable_internal_keys = kKeysMax;
  options.iterate_upper_bound = &range.limit;
  std::unique_ptr<rocksdb::Iterator> it(db->NewIterator(options));
  std::vector<std::string> keys;
  for (it->Seek(range.start); it->Valid() && keys.size() < kKeysMax; it->Next())
    keys.push_back(it->key().ToString());
  if (it->Valid() || !it->status().ok() || !db->Flush(rocksdb::FlushOptions()).ok() ||
      MayHaveRangeTombstone(db, range) || CompactsIntoOnlyLevel(db))
    return std::nullopt;
  return keys;
}

}  // namespace kvd::storage
