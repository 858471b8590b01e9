// Reads the blocks of one of RocksDB's sorted files, and verifies the checksum of each. Knows only
// what RocksEngine has RocksDB write: anything else fails, as damage does. One thread.
//
//   file   = (block compression checksum)* footer     1 B: none or LZ4; 4 B: of XXH3
//   footer = 53 B: checksum type (1 B), handles of the meta index and the index, padding,
//            format version (4 B), magic number (8 B)
//
// The meta index has the handles of the properties and of the range tombstones.
#pragma once

#include <rocksdb/file_system.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/storage/rocks/sst/table_block.h"

namespace kvd::storage {

// It hides the rows in [start, end) that have a lower sequence number.
struct FileTombstone {
  std::string start;
  std::string end;
  uint64_t sequence = 0;
};

class TableFile {
 public:
  // False if the file can't be read.
  bool Open(rocksdb::FileSystem* files, const std::string& path, uint64_t bytes,
            std::string_view lower, std::string_view upper);

  // Has at least the blocks that overlap the range.
  const TableIndex& index() const { return index_; }
  // Those that overlap the range, with the sequence numbers of their tags.
  const std::vector<FileTombstone>& tombstones() const { return tombstones_; }
  // Uncompressed, and valid until the next call. Nothing if it can't be read.
  std::optional<std::string_view> ReadBlock(BlockHandle handle);

 private:
  using Named = std::map<std::string, std::string>;

  // Valid until the next call. Reads ahead while the calls go through the file in order.
  std::optional<std::string_view> Read(uint64_t offset, uint64_t bytes);
  std::optional<Named> ReadNamed(BlockHandle handle);
  bool ReadPartitions(const BlockIndex& top, bool tagged, std::string_view lower,
                      std::string_view upper);
  bool ReadTombstones(BlockHandle handle, std::string_view lower, std::string_view upper);

  std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  uint64_t bytes_ = 0;
  TableIndex index_;
  std::vector<FileTombstone> tombstones_;
  // The bytes that were read last, from `window_offset_` on.
  std::string buffer_;
  std::string_view window_;
  uint64_t window_offset_ = 0;
  std::string unpacked_;
};

}  // namespace kvd::storage
