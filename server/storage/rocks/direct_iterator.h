// Reads a snapshot forwards by merging its sorted files itself: RocksDB's iterator, which Debian
// builds with assertions, takes several times as long for a short row.
//
// It returns exactly the rows that RocksDB returns. It continues from the same key with RocksDB's
// iterator at a row below a range tombstone, an unknown format, a failed read or a wrong checksum.
// Only RocksDB therefore reports corruption.
#pragma once

#include <rocksdb/db.h>

#include <memory>
#include <string>
#include <vector>

#include "server/storage/engine/engine.h"
#include "server/storage/rocks/rocks_iterator.h"
#include "server/storage/rocks/sst/table_cursor.h"

namespace kvd::storage {

class DirectIterator final : public Iterator {
 public:
  // A range that is smaller on the disk is not worth reading the files' indexes for.
  static constexpr uint64_t kBytesMin = 256 << 10;
  // Each takes a descriptor, and memory for its index.
  static constexpr size_t kFilesMax = 32;
  // Each row may be compared with all of them.
  static constexpr size_t kTombstonesMax = 16;

  // All outlive it. Requires: an upper bound, and no memtable has a tombstone within the bounds
  // that the snapshot sees.
  DirectIterator(rocksdb::DB* db, RocksFiles* files, const rocksdb::Snapshot* snapshot,
                 const IterateOptions& options);

  bool Valid() const override { return direct() ? !order_.empty() : rocks_->Valid(); }
  void Seek(std::string_view key) override;
  void Next() override;
  std::string_view key() const override { return direct() ? key_ : rocks_->key(); }
  std::string_view value() const override {
    if (!direct()) return rocks_->value();
    const RowSource::Row& row = order_.front()->row();
    return row.in_blob_file ? blobs_->value() : row.value;
  }
  absl::Status status() const override { return direct() ? absl::OkStatus() : rocks_->status(); }

  // Not supported.
  void SeekForPrev(std::string_view key) override;
  void Prev() override;

  // Whether it has not handed over to RocksDB's iterator.
  bool direct() const { return rocks_ == nullptr; }

 private:
  bool OpenSources();
  // Moves the first source to its place in `order_`, or drops it at its end.
  void Reorder();
  // Moves past all rows of `key_`. False if a source has failed: it has handed over then.
  bool PassKey();
  // Moves to the first key that is not deleted, from the first source's on.
  void Settle();
  // RocksDB cuts a tombstone at the bounds of its file, so such a row may still be visible.
  bool MayBeHidden(const RowSource::Row& row) const;
  // Moves `blobs_` to `key_`, or hands over if that fails.
  void ReadBlob();
  void HandOver();

  rocksdb::DB* const db_;
  RocksFiles* const files_;
  const rocksdb::Snapshot* const snapshot_;
  const IterateOptions options_;
  // The memtables first: their iterator keeps RocksDB from removing the files.
  std::vector<std::unique_ptr<RowSource>> sources_;
  // The sources that have a row, in the order of these rows.
  std::vector<RowSource*> order_;
  std::vector<FileTombstone> tombstones_;  // of all files
  std::string key_;
  // RocksDB's iterator, for the values in blob files. Null if no source refers to one.
  std::unique_ptr<Iterator> blobs_;
  std::unique_ptr<Iterator> rocks_;
};

}  // namespace kvd::storage
