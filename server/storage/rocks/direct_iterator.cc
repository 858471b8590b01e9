#include "server/storage/rocks/direct_iterator.h"

#include <algorithm>
#include <set>
#include <utility>

#include "proto/foundation/base/check.h"
#include "server/storage/engine/overwrite.h"
#include "server/storage/rocks/newest_note.h"
#include "server/storage/rocks/rocks_adapters.h"

namespace kvd::storage {
namespace {

// The rows of all memtables. They are newer than those in files.
class MemtableRows final : public RowSource {
 public:
  // The bounds outlive it.
  MemtableRows(rocksdb::DB* db, const rocksdb::Snapshot* snapshot, const IterateOptions& bounds)
      : upper_(bounds.upper) {
    rocksdb::ReadOptions read;
    read.snapshot = snapshot;
    read.read_tier = rocksdb::kMemtableTier;
    read.iterate_upper_bound = &upper_;
    read.total_order_seek = true;
    it_.reset(db->NewIterator(read));
  }

  rocksdb::Iterator& it() { return *it_; }
  bool Seek(std::string_view key) override {
    it_->Seek(S(key));
    return Look();
  }
  bool Next() override {
    it_->Next();
    return Look();
  }

 private:
  bool Look() {
    valid_ = it_->Valid();
    if (valid_) row_ = {V(it_->key()), V(it_->value()), UINT64_MAX, false};
    return valid_ || it_->status().ok();
  }

  const rocksdb::Slice upper_;
  std::unique_ptr<rocksdb::Iterator> it_;
};

// By name, without the directory.
std::set<std::string> FilesWithoutVersionAbove(rocksdb::DB* db, const rocksdb::Range& range,
                                               Timestamp above) {
  std::set<std::string> names;
  rocksdb::TablePropertiesCollection files;
  if (!above ||
      !db->GetPropertiesOfTablesInRange(db->DefaultColumnFamily(), &range, 1, &files).ok())
    return names;
  for (const auto& [path, properties] : files) {
    if (!MayHoldVersionAbove(*properties, above)) names.insert(path.substr(path.rfind('/') + 1));
  }
  return names;
}

bool ComesBefore(const RowSource* a, const RowSource* b) {
  int order = a->row().key.compare(b->row().key);
  return order != 0 ? order < 0 : a->row().sequence > b->row().sequence;
}

}  // namespace

DirectIterator::DirectIterator(rocksdb::DB* db, RocksFiles* files,
                               const rocksdb::Snapshot* snapshot, const IterateOptions& options)
    : db_(db), files_(files), snapshot_(snapshot), options_(options) {
  KVD_CHECK(snapshot != nullptr && !options.upper.empty());
  if (!OpenSources()) HandOver();
}

bool DirectIterator::OpenSources() {
  rocksdb::Range range(options_.lower, options_.upper);
  uint64_t bytes = 0;
  if (!db_->GetApproximateSizes(&range, 1, &bytes).ok() || bytes < kBytesMin) return false;
  auto memtables = std::make_unique<MemtableRows>(db_, snapshot_, options_);
  std::shared_ptr<const rocksdb::ColumnFamilyMetaData> family = files_->FilesOf(memtables->it());
  if (family == nullptr) return false;
  sources_.push_back(std::move(memtables));
  const std::set<std::string> skipped = FilesWithoutVersionAbove(db_, range, options_.above);
  std::vector<const rocksdb::SstFileMetaData*> overlapping;
  for (const rocksdb::LevelMetaData& level : family->levels) {
    for (const rocksdb::SstFileMetaData& file : level.files) {
      if (file.smallestkey < options_.upper && file.largestkey >= options_.lower &&
          !skipped.contains(file.relative_filename))
        overlapping.push_back(&file);
    }
  }
  if (overlapping.size() > kFilesMax) return false;
  for (const rocksdb::SstFileMetaData* file : overlapping) {
    auto cursor = std::make_unique<TableCursor>(options_.upper, snapshot_->GetSequenceNumber());
    if (!cursor->Open(db_->GetFileSystem(), *file, options_.lower)) return false;
    for (FileTombstone& tombstone : cursor->Tombstones())
      tombstones_.push_back(std::move(tombstone));
    sources_.push_back(std::move(cursor));
    if (file->oldest_blob_file_number != 0 && blobs_ == nullptr)
      blobs_ = NewRocksIterator(db_, files_, snapshot_, options_);
  }
  return tombstones_.size() <= kTombstonesMax;
}

bool DirectIterator::MayBeHidden(const RowSource::Row& row) const {
  return std::ranges::any_of(tombstones_, [&row](const FileTombstone& tombstone) {
    return row.sequence < tombstone.sequence && row.key >= tombstone.start &&
           row.key < tombstone.end;
  });
}

void DirectIterator::ReadBlob() {
  if (blobs_ != nullptr) {
    blobs_->Seek(key_);
    if (blobs_->Valid() && blobs_->key() == key_) return;
  }
  HandOver();
  rocks_->Seek(key_);
}

void DirectIterator::HandOver() {
  rocks_ =
      blobs_ != nullptr ? std::move(blobs_) : NewRocksIterator(db_, files_, snapshot_, options_);
  order_.clear();
  sources_.clear();
}

void DirectIterator::Seek(std::string_view key) {
  // A copy: the caller may pass key().
  std::string target(std::max<std::string_view>(key, options_.lower));
  if (!direct()) return rocks_->Seek(target);
  // In a seek forwards, sources that are at their end or at the target already stay where they are.
  bool forwards = !order_.empty() && target > key_;
  order_.clear();
  for (const auto& source : sources_) {
    bool stays = forwards && (!source->valid() || source->row().key >= target);
    if (!stays && !source->Seek(target)) {
      HandOver();
      return rocks_->Seek(target);
    }
    if (source->valid()) order_.push_back(source.get());
  }
  std::sort(order_.begin(), order_.end(), ComesBefore);
  Settle();
}

void DirectIterator::Next() {
  if (!direct()) return rocks_->Next();
  if (PassKey()) Settle();
}

void DirectIterator::Reorder() {
  if (!order_.front()->valid()) {
    order_.erase(order_.begin());
    return;
  }
  for (size_t i = 1; i < order_.size() && ComesBefore(order_[i], order_[i - 1]); ++i)
    std::swap(order_[i], order_[i - 1]);
}

bool DirectIterator::PassKey() {
  do {
    if (!order_.front()->Next()) {
      HandOver();
      rocks_->Seek(KeyAfter(key_));
      return false;
    }
    Reorder();
  } while (!order_.empty() && order_.front()->row().key == key_);
  return true;
}

void DirectIterator::Settle() {
  while (!order_.empty()) {
    const RowSource::Row& newest = order_.front()->row();
    Overwrite(newest.key, &key_);
    if (!tombstones_.empty() && MayBeHidden(newest)) {
      HandOver();
      return rocks_->Seek(key_);
    }
    if (newest.in_blob_file) return ReadBlob();
    if (!newest.deleted || !PassKey()) return;
  }
}

void DirectIterator::SeekForPrev(std::string_view) { KVD_CHECK(false); }
void DirectIterator::Prev() { KVD_CHECK(false); }

}  // namespace kvd::storage
