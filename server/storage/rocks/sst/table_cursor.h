// The rows of one sorted file, as a source of DirectIterator's merge. One thread.
#pragma once

#include <rocksdb/metadata.h>

#include <string>
#include <string_view>
#include <vector>

#include "server/storage/rocks/sst/table_file.h"

namespace kvd::storage {

// Rows in RocksDB's order: by key, and of one key the highest sequence number first.
class RowSource {
 public:
  struct Row {
    std::string_view key;
    std::string_view value;
    uint64_t sequence = 0;
    bool deleted = false;
    bool in_blob_file = false;  // `value` is only a reference
  };

  virtual ~RowSource() = default;
  // Both give false if the source can't be read; it must not be used again then.
  [[nodiscard]] virtual bool Seek(std::string_view key) = 0;
  [[nodiscard]] virtual bool Next() = 0;

  bool valid() const { return valid_; }
  // Valid until the source moves.
  const Row& row() const { return row_; }

 protected:
  bool valid_ = false;
  Row row_;
};

class TableCursor final : public RowSource {
 public:
  // Gives the rows below `upper`, which outlives it, that the snapshot of this sequence number
  // sees.
  TableCursor(std::string_view upper, uint64_t snapshot) : upper_(upper), snapshot_(snapshot) {}
  // Only keys from `lower` on may be sought. False as TableFile::Open.
  bool Open(rocksdb::FileSystem* files, const rocksdb::SstFileMetaData& file,
            std::string_view lower);

  // The range tombstones that overlap the cursor's range.
  std::vector<FileTombstone> Tombstones() const;

  bool Seek(std::string_view key) override;
  bool Next() override;

 private:
  bool Enter(size_t block);

  const std::string_view upper_;
  const uint64_t snapshot_;
  // The rows of an ingested file are tagged with 0, and count as of the file's sequence number.
  uint64_t sequence_min_ = 0;
  TableFile file_;
  size_t last_block_ = 0;  // keys in earlier blocks are below `upper_`
  size_t block_ = 0;       // of `entries_`
  BlockEntries entries_;
};

}  // namespace kvd::storage
