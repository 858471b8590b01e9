#include "server/storage/rocks/rocks_iterator.h"

#include <rocksdb/metadata.h>
#include <rocksdb/perf_context.h>

#include <cstdlib>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/attempt.h"
#include "raft/rocks/rocks_internals.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/rocks/direct_iterator.h"
#include "server/storage/rocks/newest_note.h"
#include "server/storage/rocks/rocks_adapters.h"

namespace kvd::storage {
namespace {

// After so many steps the rows behind need not be read again.
constexpr uint32_t kStepsPerMark = 64;
// So many rows are read again after a jump, at most. The file whose error was dropped is the one
// that the move needed first.
constexpr int kRowsReadAgainMax = 2 * kStepsPerMark;

// Whether the move of an iterator jumped over rows that a range tombstone hides. RocksDB counts
// that for each thread, unless its PerfLevel is below the default.
template <class Move>
bool Jumps(const Move& move) {
  static thread_local constinit const rocksdb::PerfContext* context = nullptr;
  if (context == nullptr) context = rocksdb::get_perf_context();
  uint64_t before = context->internal_range_del_reseek_count;
  move();
  return context->internal_range_del_reseek_count != before;
}

FileStarts StartsIn(const rocksdb::ColumnFamilyMetaData& family) {
  FileStarts starts;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    // Files of level 0 overlap: each is read by itself.
    if (level.level == 0) continue;
    for (size_t i = 1; i < level.files.size(); ++i) {
      const std::string& first = level.files[i].smallestkey;
      starts.push_back(first);
      // Where a key is in both files, a seek to it goes to the first of them.
      if (level.files[i - 1].largestkey == first) starts.push_back(KeyAfter(first));
    }
  }
  std::sort(starts.begin(), starts.end());
  return starts;
}

}  // namespace

std::shared_ptr<const FileStarts> RocksFiles::StartsOf(rocksdb::Iterator& it) {
  MutexLock lock(&mutex_);
  return Describes(it) ? starts_ : nullptr;
}

std::shared_ptr<const rocksdb::ColumnFamilyMetaData> RocksFiles::FilesOf(rocksdb::Iterator& it) {
  MutexLock lock(&mutex_);
  return Describes(it) ? files_ : nullptr;
}

bool RocksFiles::Describes(rocksdb::Iterator& it) {
  static const std::string name = "rocksdb.iterator.super-version-number";
  std::string number;
  KVD_CHECK(it.GetProperty(name, &number).ok());
  uint64_t version = std::strtoull(number.c_str(), nullptr, 10);
  if (version_ != version) Refresh();
  return version_ == version;
}

void RocksFiles::Refresh() {
  auto current = [this] {
    uint64_t version = 0;
    KVD_CHECK(db_->GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version));
    return version;
  };
  rocksdb::ColumnFamilyMetaData family;
  do {
    version_ = current();
    db_->GetColumnFamilyMetaData(&family);
  } while (current() != version_);
  starts_ = std::make_shared<const FileStarts>(StartsIn(family));
  files_ = std::make_shared<const rocksdb::ColumnFamilyMetaData>(std::move(family));
}

RocksCursor::RocksCursor(rocksdb::DB* db, const rocksdb::Snapshot* snapshot,
                         const IterateOptions& options)
    : db_(db), options_(std::make_unique<Options>()) {
  options_->lower = options.lower;
  options_->upper = options.upper;
  options_->lower_slice = options_->lower;
  options_->upper_slice = options_->upper;
  rocksdb::ReadOptions& read = options_->read;
  read.snapshot = snapshot;
  read.iterate_lower_bound = &options_->lower_slice;
  if (!options.upper.empty()) read.iterate_upper_bound = &options_->upper_slice;
  read.fill_cache = options.fill_cache;
  read.total_order_seek = true;
  if (options.above) {
    read.table_filter = [above = options.above](const rocksdb::TableProperties& file) {
      return MayHoldVersionAbove(file, above);
    };
  }
  it_.reset(db->NewIterator(read));
}

void RocksCursor::Seek(std::string_view key) {
  lost_ = rocksdb::Status::OK();
  mark_.assign(key);
  steps_ = 1;
  if (Jumps([&] { it_->Seek(S(key)); })) ReadAgainFromMark();
  Settle();
}

void RocksCursor::Next() {
  if (steps_++ % kStepsPerMark == 0) mark_.assign(key_);
  if (Jumps([&] { it_->Next(); })) ReadAgainFromMark();
  Settle();
}

void RocksCursor::SeekForPrev(std::string_view key) {
  lost_ = rocksdb::Status::OK();
  steps_ = 0;
  if (Jumps([&] { it_->SeekForPrev(S(key)); })) ReadAgainBefore(key);
  Settle();
}

void RocksCursor::Prev() {
  steps_ = 0;
  mark_.assign(key_);
  if (Jumps([&] { it_->Prev(); })) ReadAgainBefore(mark_);
  Settle();
}

void RocksCursor::Settle() {
  valid_ = it_->Valid() && lost_.ok();
  if (valid_) key_ = V(it_->key());
}

std::unique_ptr<rocksdb::Iterator> RocksCursor::IgnoringTombstones() const {
  rocksdb::ReadOptions read = options_->read;
  read.ignore_range_deletions = true;
  return std::unique_ptr<rocksdb::Iterator>(db_->NewIterator(read));
}

void RocksCursor::ReadAgainFromMark() {
  if (!it_->status().ok()) return;
  auto again = IgnoringTombstones();
  again->Seek(mark_);
  for (int rows = 0; rows < kRowsReadAgainMax && again->Valid(); ++rows) {
    if (it_->Valid() && again->key().compare(it_->key()) >= 0) break;
    again->Next();
  }
  lost_ = again->status();
}

void RocksCursor::ReadAgainBefore(std::string_view from) {
  if (!it_->status().ok()) return;
  auto again = IgnoringTombstones();
  again->SeekForPrev(S(from));
  for (int rows = 0; rows < kRowsReadAgainMax && again->Valid(); ++rows) {
    if (it_->Valid() && again->key().compare(it_->key()) <= 0) break;
    again->Prev();
  }
  lost_ = again->status();
}

std::string_view RocksCursor::value() const { return V(it_->value()); }

absl::Status RocksCursor::status() const { return ConvertRead(lost_.ok() ? it_->status() : lost_); }

rocksdb::ReadOptions PrefixIterator::ReadOptionsOf(const rocksdb::Snapshot* snapshot) {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  options.prefix_same_as_start = true;
  return options;
}

PrefixIterator::PrefixIterator(rocksdb::DB* db, const rocksdb::Snapshot* snapshot,
                               std::string prefix, std::unique_ptr<rocksdb::Iterator> it,
                               std::unique_ptr<rocksdb::Iterator>* home)
    : db_(db), snapshot_(snapshot), prefix_(std::move(prefix)), it_(std::move(it)), home_(home) {}

// One that was made where something was missing may lack the index of a file for good.
PrefixIterator::~PrefixIterator() {
  if (home_ != nullptr && !Attempt::HasMissed()) *home_ = std::move(it_);
}

bool PrefixIterator::Valid() const {
  return lost_.ok() && it_->Valid() && IsVersionOf(prefix_, key());
}

void PrefixIterator::Seek(std::string_view key) {
  KVD_CHECK(IsVersionOf(prefix_, key));
  if (!lost_.ok()) lost_ = rocksdb::Status::OK();
  if (!Jumps([&] { it_->Seek(S(key)); }) || !it_->status().ok()) return;
  rocksdb::ReadOptions options = ReadOptionsOf(snapshot_);
  options.ignore_range_deletions = true;
  std::unique_ptr<rocksdb::Iterator> again(db_->NewIterator(options));
  again->Seek(S(key));
  lost_ = again->status();
}

void PrefixIterator::Next() {
  Timestamp timestamp = TimestampOf(key());
  // The oldest that there can be: what follows is another key's.
  if (!timestamp) return it_->Next();
  std::string next = prefix_;
  AppendTimestamp(&next, Timestamp(timestamp.value() - 1));
  Seek(next);
}

std::string_view PrefixIterator::key() const { return V(it_->key()); }
std::string_view PrefixIterator::value() const { return V(it_->value()); }

absl::Status PrefixIterator::status() const {
  return ConvertRead(lost_.ok() ? it_->status() : lost_);
}

void PrefixIterator::SeekForPrev(std::string_view) { KVD_CHECK(false); }
void PrefixIterator::Prev() { KVD_CHECK(false); }

std::unique_ptr<Iterator> NewRocksIterator(rocksdb::DB* db, RocksFiles* files,
                                           const rocksdb::Snapshot* snapshot,
                                           const IterateOptions& options) {
  if (options.one_prefix) {
    rocksdb::ReadOptions read = PrefixIterator::ReadOptionsOf(snapshot);
    read.fill_cache = options.fill_cache;
    std::unique_ptr<rocksdb::Iterator> it(db->NewIterator(read));
    return std::make_unique<PrefixIterator>(db, snapshot, options.lower, std::move(it), nullptr);
  }
  while (true) {
    RocksCursor cursor(db, snapshot, options);
    auto starts = files->StartsOf(cursor.it());
    if (starts == nullptr) continue;
    return std::make_unique<CheckedIterator<RocksCursor>>(std::move(cursor), std::move(starts),
                                                          options);
  }
}

RocksView::RocksView(rocksdb::DB* db, RocksFiles* files, const UnflushedDeletes* deletes)
    : db_(db), files_(files), deletes_(deletes), snapshot_(db->GetSnapshot()) {}

RocksView::~RocksView() { db_->ReleaseSnapshot(snapshot_); }

std::unique_ptr<Iterator> RocksView::NewIterator(const IterateOptions& options) const {
  if (KVD_ROCKSDB_INTERNALS && options.bulk && deletes_->NoneIn(options.lower, options.upper))
    return std::make_unique<DirectIterator>(db_, files_, snapshot_, options);
  return NewRocksIterator(db_, files_, snapshot_, options);
}

absl::StatusOr<std::optional<std::string>> RocksView::Get(std::string_view key) const {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot_;
  return GetWith(db_, options, key);
}

}  // namespace kvd::storage
