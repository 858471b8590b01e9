#include "server/storage/rocks/deleted_files.h"

#include <memory>

namespace kvd::storage {
namespace {

bool HasNoLiveKey(rocksdb::DB* db, const rocksdb::LiveFileMetaData& file) {
  std::string end = file.largestkey + '\0';
  rocksdb::Slice bound(end);
  rocksdb::ReadOptions options;
  options.total_order_seek = true;
  options.fill_cache = false;
  options.iterate_upper_bound = &bound;
  std::unique_ptr<rocksdb::Iterator> it(db->NewIterator(options));
  it->Seek(file.smallestkey);
  return !it->Valid() && it->status().ok();
}

// Recent versions of RocksDB have only DeleteFilesInRange, which could also remove a newer file.
template <class Database>
void DeleteIfSupported(Database* db, const std::string& name) {
  if constexpr (requires { db->DeleteFile(name); }) (void)db->DeleteFile(name);
}

}  // namespace

DeletedFiles::DeletedFiles(rocksdb::DB* db) : db_(db) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files) {
    // Only a compaction counts the blobs of a dropped key as garbage.
    bool removable = file.level == db->NumberLevels() - 1 && file.oldest_blob_file_number == 0;
    if (removable && HasNoLiveKey(db, file)) names_.push_back(file.name);
  }
  searched_at_ = db->GetLatestSequenceNumber();
}

void DeletedFiles::Remove() const {
  uint64_t oldest = 0;  // without snapshots
  if (!db_->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest)) return;
  if (names_.empty() || (oldest != 0 && oldest < searched_at_)) return;
  // RocksDB skips the inputs of a queued manual compaction, even of one that will have no room.
  db_->DisableManualCompaction();
  for (const std::string& name : names_) DeleteIfSupported(db_, name);
  db_->EnableManualCompaction();
}

}  // namespace kvd::storage
