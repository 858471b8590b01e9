#include "server/storage/rocks/sst/table_file.h"

#include <lz4.h>
#include <rocksdb/table.h>
#include <rocksdb/table_properties.h>

#include <algorithm>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "proto/foundation/encoding/codec.h"

namespace kvd::storage {
namespace {

constexpr uint64_t kTableFooterBytes = 53;
constexpr uint64_t kTableMagic = 0x88e241b785f4cff7;
constexpr uint64_t kBlockTrailerBytes = 5;
constexpr uint64_t kTableBlockBytesMax = 64 << 20;
constexpr uint64_t kReadAheadBytesMax = 128 << 10;

// Of the stored bytes, with their compression type mixed in.
uint32_t BlockChecksum(std::string_view stored, uint8_t compression) {
  constexpr uint32_t kTypeFactor = 0x6b9083d9;
  return static_cast<uint32_t>(XXH3_64bits(stored.data(), stored.size())) ^
         (compression * kTypeFactor);
}

BlockHandle TakeHandle(Reader& reader) { return {reader.Varint(), reader.Varint()}; }

// A malformed handle is all zeros, and no block is empty.
BlockHandle HandleIn(std::string_view bytes) {
  Reader reader(bytes);
  return TakeHandle(reader);
}

}  // namespace

std::optional<std::string_view> TableFile::Read(uint64_t offset, uint64_t bytes) {
  if (offset > bytes_ || bytes > bytes_ - offset) return std::nullopt;
  uint64_t window_end = window_offset_ + window_.size();
  if (offset < window_offset_ || offset + bytes > window_end) {
    bool in_order = offset >= window_offset_ && offset <= window_end;
    uint64_t ahead = in_order ? std::min<uint64_t>(2 * window_.size(), kReadAheadBytesMax) : 0;
    uint64_t wanted = std::min(std::max(bytes, ahead), bytes_ - offset);
    window_ = {};
    if (buffer_.size() < wanted) buffer_.resize(wanted);
    rocksdb::Slice read;
    bool ok = file_->Read(offset, wanted, {}, &read, buffer_.data(), nullptr).ok();
    if (!ok || read.size() != wanted) return std::nullopt;
    window_ = read.ToStringView();
    window_offset_ = offset;
  }
  return window_.substr(offset - window_offset_, bytes);
}

std::optional<std::string_view> TableFile::ReadBlock(BlockHandle handle) {
  if (handle.size == 0 || handle.size > kTableBlockBytesMax) return std::nullopt;
  std::optional<std::string_view> read = Read(handle.offset, handle.size + kBlockTrailerBytes);
  if (!read) return std::nullopt;
  std::string_view stored = read->substr(0, handle.size);
  auto compression = static_cast<uint8_t>((*read)[handle.size]);
  if (BlockChecksum(stored, compression) != LittleEndian(read->substr(handle.size + 1)))
    return std::nullopt;
  if (compression == rocksdb::kNoCompression) return stored;
  Reader reader(stored);
  uint64_t bytes = reader.Varint();
  if (compression != rocksdb::kLZ4Compression || bytes > kTableBlockBytesMax) return std::nullopt;
  if (unpacked_.size() < bytes) unpacked_.resize(bytes);
  int unpacked =
      LZ4_decompress_safe(reader.rest().data(), unpacked_.data(),
                          static_cast<int>(reader.rest().size()), static_cast<int>(bytes));
  if (unpacked != static_cast<int>(bytes)) return std::nullopt;
  return std::string_view(unpacked_.data(), bytes);
}

std::optional<TableFile::Named> TableFile::ReadNamed(BlockHandle handle) {
  BlockEntries entries;
  entries.Open(ReadBlock(handle).value_or(""));
  Named named;
  while (entries.Next()) named.emplace(entries.key(), entries.value());
  if (!entries.ok()) return std::nullopt;
  return named;
}

// A tombstone's key is its tagged start, its value its end.
bool TableFile::ReadTombstones(BlockHandle handle, std::string_view lower, std::string_view upper) {
  BlockEntries entries;
  entries.Open(ReadBlock(handle).value_or(""));
  while (entries.Next()) {
    std::string_view start = entries.key();
    if (start.size() < kRowTagBytes) return false;
    const uint64_t tag = LittleEndian(start.substr(start.size() - kRowTagBytes));
    start.remove_suffix(kRowTagBytes);
    if (start < upper && entries.value() > lower)
      tombstones_.push_back({std::string(start), std::string(entries.value()), tag >> 8});
  }
  return entries.ok();
}

bool TableFile::ReadPartitions(const BlockIndex& top, bool tagged, std::string_view lower,
                               std::string_view upper) {
  std::optional<size_t> first = top.Find(lower), last = top.Find(upper);
  if (!first || !last) return false;
  for (size_t i = *first; i <= *last && i < top.size(); ++i) {
    std::optional<BlockIndex::Entry> entry = top.At(i);
    BlockIndex partition;
    if (!entry || !partition.Open(std::string(ReadBlock(entry->handle).value_or("")), tagged))
      return false;
    index_.Append(std::move(partition));
  }
  return true;
}

bool TableFile::Open(rocksdb::FileSystem* files, const std::string& path, uint64_t bytes,
                     std::string_view lower, std::string_view upper) {
  bytes_ = bytes;
  if (bytes < kTableFooterBytes || !files->NewRandomAccessFile(path, {}, &file_, nullptr).ok())
    return false;
  std::optional<std::string_view> footer = Read(bytes - kTableFooterBytes, kTableFooterBytes);
  if (!footer || LittleEndian(footer->substr(kTableFooterBytes - 8)) != kTableMagic) return false;
  uint64_t version = LittleEndian(footer->substr(kTableFooterBytes - 12, 4));
  Reader reader(*footer);
  if (reader.Byte() != rocksdb::kXXH3 || (version != 4 && version != 5)) return false;
  BlockHandle meta_handle = TakeHandle(reader);
  BlockHandle index_handle = TakeHandle(reader);

  std::optional<Named> meta = ReadNamed(meta_handle);
  if (!meta) return false;
  auto tombstones = meta->find("rocksdb.range_del");
  if (tombstones != meta->end() && !ReadTombstones(HandleIn(tombstones->second), lower, upper))
    return false;
  std::optional<Named> properties = ReadNamed(HandleIn((*meta)["rocksdb.properties"]));
  if (!properties) return false;
  // One index block (type 0, in 4 B) or partitions (type 2), whose entries have no value sizes.
  const std::string& type = (*properties)[rocksdb::BlockBasedTablePropertyNames::kIndexType];
  bool partitioned = type == std::string("\2\0\0\0", 4);
  if ((!partitioned && type != std::string(4, '\0')) ||
      (*properties)[rocksdb::TablePropertiesNames::kIndexValueIsDeltaEncoded] != "\x01")
    return false;
  bool tagged = (*properties)[rocksdb::TablePropertiesNames::kIndexKeyIsUserKey] != "\x01";
  BlockIndex top;
  if (!top.Open(std::string(ReadBlock(index_handle).value_or("")), tagged)) return false;
  if (!partitioned) {
    index_.Append(std::move(top));
  } else if (!ReadPartitions(top, tagged, lower, upper)) {
    return false;
  }
  // The buffers have the size of the index now, and data blocks are much smaller.
  window_ = {};
  std::string().swap(buffer_);
  std::string().swap(unpacked_);
  return true;
}

}  // namespace kvd::storage
