// The engine's iterators and views over RocksDB. They report an error where RocksDB 7.8 skips rows
// and reports none.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/metadata.h>
#include <rocksdb/options.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "proto/foundation/runtime/mutex.h"
#include "server/storage/engine/checked_iterator.h"
#include "server/storage/engine/engine.h"
#include "server/storage/rocks/sst/unflushed_deletes.h"

namespace kvd::storage {

// Knows the sorted files that an iterator reads, and where they begin. Thread-safe.
class RocksFiles {
 public:
  explicit RocksFiles(rocksdb::DB* db) : db_(db) {}
  // Null if files were added or replaced since the iterator was made: make another one.
  std::shared_ptr<const FileStarts> StartsOf(rocksdb::Iterator& it);
  // Null in the same case. The files exist as long as the iterator does.
  std::shared_ptr<const rocksdb::ColumnFamilyMetaData> FilesOf(rocksdb::Iterator& it);

 private:
  // Whether the members describe the iterator's files, after a refresh if need be.
  bool Describes(rocksdb::Iterator& it) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Refresh() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  rocksdb::DB* const db_;
  Mutex mutex_;
  // RocksDB's number of the set of files that `starts_` and `files_` describe.
  uint64_t version_ ABSL_GUARDED_BY(mutex_) = 0;
  std::shared_ptr<const FileStarts> starts_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const rocksdb::ColumnFamilyMetaData> files_ ABSL_GUARDED_BY(mutex_);
};

// A RocksDB iterator within bounds, for CheckedIterator.
//
// Where a range tombstone hides the next rows, RocksDB jumps over them, and drops the error of a
// file that it failed to read in the same move. So after a jump, the cursor reads the last rows
// again with an iterator that ignores range tombstones: that one never jumps.
//
// One case is not detected: an unreadable block right behind rows that a range tombstone in the
// same file hides. A file holds such rows only if a snapshot was open when it was written.
class RocksCursor {
 public:
  RocksCursor(rocksdb::DB* db, const rocksdb::Snapshot* snapshot, const IterateOptions& options);

  rocksdb::Iterator& it() { return *it_; }

  bool Valid() const { return valid_; }
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  void Next();
  void Prev();
  std::string_view key() const { return key_; }
  std::string_view value() const;
  absl::Status status() const;

 private:
  // RocksDB keeps pointers to the slices, which point to the strings.
  struct Options {
    std::string lower;
    std::string upper;
    rocksdb::Slice lower_slice;
    rocksdb::Slice upper_slice;
    rocksdb::ReadOptions read;
  };

  // After each move.
  void Settle();
  std::unique_ptr<rocksdb::Iterator> IgnoringTombstones() const;
  void ReadAgainFromMark();
  void ReadAgainBefore(std::string_view from);

  rocksdb::DB* db_;
  std::unique_ptr<Options> options_;
  std::unique_ptr<rocksdb::Iterator> it_;
  // Of the current row; kept, since callers ask for them several times.
  bool valid_ = false;
  std::string_view key_;
  // At or before the current row. All rows from there up to the current one were read.
  std::string mark_;
  uint32_t steps_ = 0;  // forwards, since the last seek or move backwards
  // The error that a jump dropped.
  rocksdb::Status lost_;
};

// Reads the versions of one user key, the newest first.
class PrefixIterator : public Iterator {
 public:
  // `prefix` is that of all its versions. `it` was made with ReadOptionsOf(snapshot). It is given
  // to `home` in the end, unless that is null: making an iterator costs more than a look-up.
  PrefixIterator(rocksdb::DB* db, const rocksdb::Snapshot* snapshot, std::string prefix,
                 std::unique_ptr<rocksdb::Iterator> it, std::unique_ptr<rocksdb::Iterator>* home);
  ~PrefixIterator() override;
  static rocksdb::ReadOptions ReadOptionsOf(const rocksdb::Snapshot* snapshot);

  bool Valid() const override;
  void Seek(std::string_view key) override;
  // Seeks to the next version, which may lie in another file: see CheckedIterator.
  void Next() override;
  std::string_view key() const override;
  std::string_view value() const override;
  absl::Status status() const override;

  // Not supported.
  void SeekForPrev(std::string_view key) override;
  void Prev() override;

 private:
  rocksdb::DB* const db_;
  const rocksdb::Snapshot* const snapshot_;
  const std::string prefix_;
  std::unique_ptr<rocksdb::Iterator> it_;
  std::unique_ptr<rocksdb::Iterator>* const home_;
  // The error that a jump dropped, as with RocksCursor.
  rocksdb::Status lost_;
};

// An iterator over the current state, or over that of the snapshot unless it is null.
std::unique_ptr<Iterator> NewRocksIterator(rocksdb::DB* db, RocksFiles* files,
                                           const rocksdb::Snapshot* snapshot,
                                           const IterateOptions& options);

// The state at the time of its construction.
class RocksView : public View {
 public:
  RocksView(rocksdb::DB* db, RocksFiles* files, const UnflushedDeletes* deletes);
  ~RocksView() override;
  std::unique_ptr<Iterator> NewIterator(const IterateOptions& options) const override;
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;

 private:
  rocksdb::DB* const db_;
  RocksFiles* const files_;
  const UnflushedDeletes* const deletes_;
  const rocksdb::Snapshot* const snapshot_;
};

}  // namespace kvd::storage
