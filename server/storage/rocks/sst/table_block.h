// Parses the blocks of RocksDB's sorted files (block-based tables, format versions 4 and 5). Pure;
// never reads past a block, whatever its bytes are.
//
//   block       = entry* restart* count         restart: the offset of an entry; 4 B each, as count
//   entry       = shared rest size key value    varints; `shared` bytes are those of the key before
//   index entry = 0 rest key handle             each is a restart; the key bounds those of its
//   block handle      = offset size                   varints
//
// Fixed numbers are little-endian.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvd::storage {

// Behind the engine's key in a data block: RocksDB's sequence number (7 B) and the row's type.
inline constexpr size_t kRowTagBytes = 8;

// Requires: at most 8 bytes.
uint64_t LittleEndian(std::string_view bytes);

struct BlockHandle {
  uint64_t offset = 0;
  uint64_t size = 0;
};

// Goes through the entries of a block, which outlives their use.
class BlockEntries {
 public:
  // Stands before the first entry.
  void Open(std::string_view block);
  // False at the end, or if the block is malformed.
  bool Next();
  bool ok() const { return ok_; }
  std::string_view key() const { return {key_.data(), key_bytes_}; }
  std::string_view value() const { return value_; }

 private:
  std::string_view rest_;
  bool ok_ = true;
  std::string key_;  // grows only: the key is its first `key_bytes_`
  size_t key_bytes_ = 0;
  std::string_view value_;
};

// One index block: the data blocks of a file or of a partition, or the partitions, in order.
class BlockIndex {
 public:
  struct Entry {
    // At or above the engine's keys in the block, at or below those in the next one.
    std::string_view bound;
    BlockHandle handle;
  };

  // `tagged`: its keys end with kRowTagBytes. False if the block is malformed.
  bool Open(std::string block, bool tagged);
  size_t size() const { return size_; }
  // Nothing if the entry is malformed. Requires: number < size().
  std::optional<Entry> At(size_t number) const;
  // The number of the first block that may have a key at or above `key`, or size(). Nothing if an
  // entry is malformed.
  std::optional<size_t> Find(std::string_view key) const;

 private:
  std::string block_;
  bool tagged_ = false;
  size_t size_ = 0;
  size_t entries_bytes_ = 0;
};

// Consecutive partitions of an index, as one. Has the functions of BlockIndex.
class TableIndex {
 public:
  void Append(BlockIndex partition);
  size_t size() const { return starts_.back(); }
  std::optional<BlockIndex::Entry> At(size_t number) const;
  std::optional<size_t> Find(std::string_view key) const;

 private:
  std::vector<BlockIndex> partitions_;
  std::vector<size_t> starts_ = {0};  // the number of each one's first entry, then size()
};

}  // namespace kvd::storage
