#include "mapreduce/dataflow/files/block.h"

#include <lz4.h>

#include <algorithm>
#include <cstring>

#include "mapreduce/dataflow/files/short_bytes.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::mapreduce {
namespace {

constexpr size_t kVarintMax = 5;
// LZ4's: sorted rows take a tenth more than with its default, and a job that sorts a fifth less
// time.
constexpr int kAcceleration = 3;

char* PutVarint(char* out, uint32_t v) {
  while (v >= 0x80) {
    *out++ = static_cast<char>(v | 0x80);
    v >>= 7;
  }
  *out++ = static_cast<char>(v);
  return out;
}

// Null if it is malformed.
const char* GetVarint(const char* at, const char* end, uint32_t* v) {
  if (at < end && static_cast<uint8_t>(*at) < 0x80) {
    *v = static_cast<uint8_t>(*at);
    return at + 1;
  }
  uint32_t out = 0;
  for (int shift = 0; shift < 35 && at < end; shift += 7) {
    auto b = static_cast<uint8_t>(*at++);
    if (shift == 28 && b > 0xf) return nullptr;
    out |= static_cast<uint32_t>(b & 0x7f) << shift;
    if ((b & 0x80) != 0) continue;
    *v = out;
    return at;
  }
  return nullptr;
}

size_t CommonPrefix(std::string_view a, std::string_view b) {
  size_t n = std::min(a.size(), b.size());
  size_t i = 0;
  for (; i + 8 <= n; i += 8) {
    uint64_t x, y;
    std::memcpy(&x, a.data() + i, 8);
    std::memcpy(&y, b.data() + i, 8);
    if (x != y) return i + static_cast<size_t>(__builtin_ctzll(x ^ y)) / 8;
  }
  while (i < n && a[i] == b[i]) ++i;
  return i;
}

}  // namespace

char* Buffer::Reserve(size_t bytes) {
  if (bytes > capacity_) {
    bytes_.reset();
    bytes_ = std::unique_ptr<char[]>(new char[bytes]);
    capacity_ = bytes;
  }
  return bytes_.get();
}

bool BlockBuilder::Add(std::string_view key, std::string_view value) {
  size_t shared = CommonPrefix(last_key_, key);
  if (records_ > 0 && shared < last_key_.size() &&
      (shared == key.size() ||
       static_cast<uint8_t>(key[shared]) < static_cast<uint8_t>(last_key_[shared]))) {
    return false;
  }
  size_t rest = key.size() - shared;
  size_t need = used_ + 3 * kVarintMax + rest + value.size();
  if (need > raw_.capacity()) {
    // Only before the first pair can a block outgrow what blocks are.
    KVD_CHECK(records_ == 0);
    raw_.Reserve(std::max(need, kBlockBytesMax));
  }
  char* out = raw_.data() + used_;
  out = PutVarint(out, static_cast<uint32_t>(shared));
  out = PutVarint(out, static_cast<uint32_t>(rest));
  out = PutVarint(out, static_cast<uint32_t>(value.size()));
  CopyShort(out, key.data() + shared, rest);
  out += rest;
  CopyShort(out, value.data(), value.size());
  out += value.size();
  used_ = static_cast<size_t>(out - raw_.data());
  ++records_;
  if (last_key_.size() != key.size()) last_key_.resize(key.size());
  CopyShort(last_key_.data() + shared, key.data() + shared, rest);
  return true;
}

BlockHeader BlockBuilder::Finish(uint32_t partition, std::string* out) {
  KVD_CHECK(records_ > 0);
  BlockHeader header{BlockHeader::kLz4, partition, records_, static_cast<uint32_t>(used_)};
  packed_.Reserve(std::max(used_, kBlockBytesMax));
  // Room for one byte less than the raw bytes: otherwise it isn't worth it.
  int packed = LZ4_compress_fast(raw_.data(), packed_.data(), static_cast<int>(used_),
                                 static_cast<int>(used_ - 1), kAcceleration);
  if (packed <= 0) header.codec = BlockHeader::kRaw;
  std::string_view stored =
      packed > 0 ? std::string_view(packed_.data(), static_cast<size_t>(packed)) : raw();
  header.stored_bytes = static_cast<uint32_t>(stored.size());
  size_t begin = out->size();
  Writer w(out);
  w.Byte(header.codec);
  w.Fixed32(header.partition);
  w.Fixed32(header.records);
  w.Fixed32(header.raw_bytes);
  w.Fixed32(header.stored_bytes);
  header.crc32c = Crc32c(stored, Crc32c(std::string_view(*out).substr(begin)));
  w.Fixed32(header.crc32c);
  w.Raw(stored);
  used_ = 0;
  records_ = 0;
  last_key_.clear();
  return header;
}

absl::Status DecodeBlockHeader(std::string_view bytes, BlockHeader* header) {
  KVD_CHECK(bytes.size() >= kBlockHeaderBytes);
  Reader r(bytes);
  header->codec = r.Byte();
  header->partition = r.Fixed32();
  header->records = r.Fixed32();
  header->raw_bytes = r.Fixed32();
  header->stored_bytes = r.Fixed32();
  header->crc32c = r.Fixed32();
  bool raw = header->codec == BlockHeader::kRaw;
  bool sizes_fit =
      raw ? header->stored_bytes == header->raw_bytes : header->stored_bytes < header->raw_bytes;
  // Three bytes is the least that a pair takes.
  if ((!raw && header->codec != BlockHeader::kLz4) || header->partition >= kPartitionsMax ||
      header->raw_bytes > kBlockBytesLimit || header->records == 0 || header->stored_bytes == 0 ||
      header->records > header->raw_bytes / 3 || !sizes_fit) {
    return absl::DataLossError("the block's header is malformed");
  }
  return absl::OkStatus();
}

absl::Status OpenBlock(std::string_view block, BlockHeader* header, Buffer* raw,
                       std::string_view* bytes) {
  if (block.size() < kBlockHeaderBytes) return absl::DataLossError("the block is truncated");
  absl::Status status = DecodeBlockHeader(block, header);
  if (!status.ok()) return status;
  std::string_view stored = block.substr(kBlockHeaderBytes);
  if (stored.size() != header->stored_bytes) return absl::DataLossError("the block is truncated");
  if (Crc32c(stored, Crc32c(block.substr(0, kBlockHeaderBytes - 4))) != header->crc32c) {
    return absl::DataLossError("the block does not match its checksum");
  }
  if (header->codec == BlockHeader::kRaw) {
    *bytes = stored;
    return absl::OkStatus();
  }
  char* out = raw->Reserve(std::max<size_t>(header->raw_bytes, kBlockBytesMax));
  int n = LZ4_decompress_safe(stored.data(), out, static_cast<int>(stored.size()),
                              static_cast<int>(header->raw_bytes));
  if (n < 0 || static_cast<uint32_t>(n) != header->raw_bytes) {
    return absl::DataLossError("the block does not decompress to its length");
  }
  *bytes = {out, header->raw_bytes};
  return absl::OkStatus();
}

void BlockReader::Begin(std::string_view raw, uint32_t records) {
  at_ = raw.data();
  end_ = at_ + raw.size();
  left_ = records;
  ok_ = true;
  key_ = nullptr;
  key_bytes_ = 0;
}

bool BlockReader::Fail() {
  ok_ = false;
  left_ = 0;
  return false;
}

bool BlockReader::Next() {
  if (left_ == 0) return ok_ && at_ != end_ ? Fail() : false;
  uint32_t shared, rest, value_bytes;
  const char* at = GetVarint(at_, end_, &shared);
  if (at != nullptr) at = GetVarint(at, end_, &rest);
  if (at != nullptr) at = GetVarint(at, end_, &value_bytes);
  if (at == nullptr) return Fail();
  auto left = static_cast<uint64_t>(end_ - at);
  if (shared > key_bytes_ || uint64_t{rest} + value_bytes > left) return Fail();
  bool first = key_ == nullptr;
  // Sorted, and sharing all that can be shared.
  if (!first && shared < key_bytes_ &&
      (rest == 0 || static_cast<uint8_t>(*at) <= static_cast<uint8_t>(key_[shared]))) {
    return Fail();
  }
  bool same_key = !first && rest == 0;
  if (shared == 0 && !same_key) {
    key_ = at;
    key_bytes_ = rest;
  } else if (!same_key) {
    if (size_t{shared} + rest > key_buffer_.capacity()) {
      Buffer longer;
      longer.Reserve(2 * (size_t{shared} + rest));
      std::memcpy(longer.data(), key_, shared);
      key_buffer_ = std::move(longer);
    } else if (key_ != key_buffer_.data()) {
      std::memcpy(key_buffer_.data(), key_, shared);
    }
    CopyShort(key_buffer_.data() + shared, at, rest);
    key_ = key_buffer_.data();
    key_bytes_ = size_t{shared} + rest;
  }
  value_ = {at + rest, value_bytes};
  at_ = at + rest + value_bytes;
  --left_;
  return true;
}

}  // namespace kvd::mapreduce
