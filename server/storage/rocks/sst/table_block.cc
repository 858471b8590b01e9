#include "server/storage/rocks/sst/table_block.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "proto/foundation/encoding/codec.h"

namespace kvd::storage {
namespace {

constexpr size_t kRestartBytes = 4;

// The size of a block's entries. Nothing if it is malformed, or has a hash index: that sets the
// highest bit of the count.
std::optional<size_t> EntriesBytes(std::string_view block) {
  if (block.size() < kRestartBytes) return std::nullopt;
  uint64_t tail = (LittleEndian(block.substr(block.size() - kRestartBytes)) + 1) * kRestartBytes;
  if (tail > block.size()) return std::nullopt;
  return block.size() - tail;
}

template <class Blocks>
std::optional<size_t> FindBlock(const Blocks& index, std::string_view key) {
  size_t low = 0;
  for (size_t end = index.size(); low < end;) {
    size_t middle = (low + end) / 2;
    std::optional<BlockIndex::Entry> entry = index.At(middle);
    if (!entry) return std::nullopt;
    if (entry->bound < key) {
      low = middle + 1;
    } else {
      end = middle;
    }
  }
  return low;
}

}  // namespace

uint64_t LittleEndian(std::string_view bytes) {
  uint64_t number = 0;
  std::memcpy(&number, bytes.data(), bytes.size());
  return std::endian::native == std::endian::little ? number : std::byteswap(number);
}

void BlockEntries::Open(std::string_view block) {
  std::optional<size_t> bytes = EntriesBytes(block);
  ok_ = bytes.has_value();
  rest_ = block.substr(0, bytes.value_or(0));
  key_bytes_ = 0;
}

[[gnu::flatten]] bool BlockEntries::Next() {
  if (rest_.empty()) return false;
  Reader reader(rest_);
  uint64_t shared = reader.Varint();
  uint64_t own_bytes = reader.Varint();
  uint64_t value_bytes = reader.Varint();
  std::string_view own = reader.Raw(own_bytes);
  value_ = reader.Raw(value_bytes);
  ok_ = reader.ok() && shared <= key_bytes_;
  rest_ = ok_ ? reader.rest() : std::string_view();
  if (!ok_) return false;
  key_bytes_ = shared + own.size();
  if (key_.size() < key_bytes_) key_.resize(key_bytes_);
  std::memcpy(key_.data() + shared, own.data(), own.size());
  return true;
}

bool BlockIndex::Open(std::string block, bool tagged) {
  block_ = std::move(block);
  tagged_ = tagged;
  std::optional<size_t> bytes = EntriesBytes(block_);
  entries_bytes_ = bytes.value_or(0);
  // An empty block has one restart too.
  size_ = entries_bytes_ == 0 ? 0 : (block_.size() - entries_bytes_) / kRestartBytes - 1;
  return bytes.has_value() && (size_ > 0 || entries_bytes_ == 0);
}

std::optional<BlockIndex::Entry> BlockIndex::At(size_t number) const {
  std::string_view block = block_;
  auto offset_of = [&](size_t n) {
    if (n == size_) return uint64_t{entries_bytes_};
    return LittleEndian(block.substr(entries_bytes_ + n * kRestartBytes, kRestartBytes));
  };
  uint64_t begin = offset_of(number), end = offset_of(number + 1);
  if (begin > end || end > entries_bytes_) return std::nullopt;
  Reader reader(block.substr(begin, end - begin));
  uint64_t shared = reader.Varint();
  Entry entry{reader.Bytes(), {reader.Varint(), reader.Varint()}};
  size_t tag_bytes = tagged_ ? kRowTagBytes : 0;
  // Bytes that are left would be entries without a restart: their blocks would be skipped.
  if (!reader.Done() || shared != 0 || entry.bound.size() < tag_bytes) return std::nullopt;
  entry.bound.remove_suffix(tag_bytes);
  return entry;
}

std::optional<size_t> BlockIndex::Find(std::string_view key) const { return FindBlock(*this, key); }

void TableIndex::Append(BlockIndex partition) {
  starts_.push_back(size() + partition.size());
  partitions_.push_back(std::move(partition));
}

std::optional<BlockIndex::Entry> TableIndex::At(size_t number) const {
  auto start = std::ranges::upper_bound(starts_, number) - 1;
  return partitions_[static_cast<size_t>(start - starts_.begin())].At(number - *start);
}

std::optional<size_t> TableIndex::Find(std::string_view key) const { return FindBlock(*this, key); }

}  // namespace kvd::storage
