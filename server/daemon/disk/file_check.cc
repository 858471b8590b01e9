#include "server/daemon/disk/file_check.h"

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>
#include <rocksdb/transaction_log.h>

#include <algorithm>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "server/storage/rocks/sst/blob_file.h"

namespace kvd::server {
namespace {

constexpr uint64_t kSliceBytes = 1 << 20;
// A log file that is dropped meanwhile, being flushed, looks like a gap: read anew, there is none.
constexpr int kTriesMax = 3;

// "raft/000012.sst": as the operator finds it in the data directory.
std::string ShortName(const std::string& path) {
  std::filesystem::path p(path);
  return (p.parent_path().filename() / p.filename()).string();
}

rocksdb::Status VerifySstFile(rocksdb::Env* env, const std::string& path) {
  // A cache would hide blocks that have become corrupt on the disk.
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  rocksdb::Options options;
  options.env = env;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::SstFileReader reader(options);
  rocksdb::Status status = reader.Open(path);
  return status.ok() ? reader.VerifyChecksum() : status;
}

}  // namespace

FileCheck::FileCheck(const raft::RocksLogStore* log, const storage::RocksEngine* engine)
    : log_(log), engine_(engine) {}

FileCheck::~FileCheck() = default;

bool FileCheck::Step(shard::StorageTotals* out) {
  switch (phase_) {
    case Phase::kEntries:
      if (!StepEntries(out)) phase_ = Phase::kLogFiles;
      return true;
    case Phase::kLogFiles:
      if (StepLogFiles(out)) return true;
      batches_.reset();
      phase_ = Phase::kSorted;
      files_ = LiveFiles(log_->db());
      for (File& file : LiveFiles(engine_->db())) files_.push_back(std::move(file));
      return true;
    case Phase::kSorted:
      if (files_.empty()) return false;
      CheckFile(files_.front(), out);
      files_.pop_front();
      return true;
  }
  return false;
}

bool FileCheck::StepEntries(shard::StorageTotals* out) {
  uint64_t bytes = log_->CheckRecords(&cursor_, kSliceBytes,
                                      [out](std::string what) { out->Note(std::move(what)); });
  out->bytes += bytes;
  return bytes != 0;
}

bool FileCheck::StepLogFiles(shard::StorageTotals* out) {
  rocksdb::DB* db = log_->db();
  rocksdb::Status status;
  if (batches_ == nullptr) {
    last_wanted_ = db->GetLatestSequenceNumber();
    rocksdb::VectorLogPtr logs;
    status = db->GetSortedWalFiles(logs);
    if (status.ok() && (logs.empty() || logs.front()->StartSequence() > last_wanted_)) return false;
    if (status.ok()) {
      last_seen_ = logs.front()->StartSequence() - 1;
      status = db->GetUpdatesSince(logs.front()->StartSequence(), &batches_);
    }
  }
  uint64_t bytes = 0;
  while (status.ok() && batches_->Valid() && last_seen_ < last_wanted_ && bytes < kSliceBytes) {
    rocksdb::BatchResult batch = batches_->GetBatch();
    bytes += batch.writeBatchPtr->GetDataSize();
    last_seen_ = batch.sequence + static_cast<uint64_t>(batch.writeBatchPtr->Count()) - 1;
    // The records behind the last wanted one may still be being written.
    if (last_seen_ < last_wanted_) batches_->Next();
  }
  out->bytes += bytes;
  if (last_seen_ >= last_wanted_) return false;
  if (status.ok() && batches_->Valid()) return true;
  if (status.ok()) status = batches_->status();
  batches_.reset();
  if (++tries_ < kTriesMax) return true;
  out->Note(absl::StrCat("raft/*.log: the batch after sequence number ", last_seen_,
                         " cannot be read, ", last_wanted_,
                         " was written last: ", status.ToString()));
  return false;
}

std::deque<FileCheck::File> FileCheck::LiveFiles(rocksdb::DB* db) {
  rocksdb::ColumnFamilyMetaData family;
  db->GetColumnFamilyMetaData(&family);
  auto path = [db](const std::string& name) {
    return (db->GetName() / std::filesystem::path(name).filename()).string();
  };
  std::deque<File> files;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    for (const rocksdb::SstFileMetaData& file : level.files)
      files.push_back({db, path(file.relative_filename), std::nullopt});
  }
  for (const rocksdb::BlobMetaData& file : family.blob_files)
    files.push_back({db, path(file.blob_file_name), file.total_blob_count});
  return files;
}

void FileCheck::CheckFile(const File& file, shard::StorageTotals* out) {
  rocksdb::Status status =
      file.blobs ? storage::VerifyBlobFile(file.db->GetFileSystem(), file.path, *file.blobs)
                 : VerifySstFile(file.db->GetEnv(), file.path);
  std::error_code gone;
  uint64_t bytes = std::filesystem::file_size(file.path, gone);
  if (!gone) out->bytes += bytes;
  if (status.ok()) return;
  // A compaction may have replaced the file in the meantime.
  auto is_file = [&file](const File& live) { return live.path == file.path; };
  if (std::ranges::none_of(LiveFiles(file.db), is_file)) return;
  std::string what = absl::StrCat(ShortName(file.path), ": ", status.ToString());
  // RocksDB does not notice a missing blob file when it opens the database.
  bool corrupt = status.IsCorruption() || (file.blobs && status.IsPathNotFound());
  if (file.db == engine_->db() && corrupt) {
    out->NoteState(std::move(what));
  } else {
    out->Note(std::move(what));
  }
}

}  // namespace kvd::server
