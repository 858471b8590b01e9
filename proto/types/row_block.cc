#include "proto/types/row_block.h"

#include <isa-l/igzip_lib.h>

#include <algorithm>
#include <cstring>
#include <memory>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd {
namespace {

enum BlockFormat : uint8_t { kPlainBlock = 0, kDeflateBlock = 1 };
enum RowKind : uint8_t { kValueRow = 0, kExpiringRow = 1, kDeleteRow = 2 };
constexpr int kRowKindBits = 2;
// The last row may be as large as the limits allow.
constexpr size_t kBlockRowsBytesMax = kRowBlockBytesMax + kKeyBytesMax + kValueBytesMax + 64;
// Timestamps have 46 bits of milliseconds, and the highest marks the expiry clock.
constexpr uint64_t kExpiresAtMillisMax = uint64_t{1} << 45;

// ISA-L takes its input through a pointer that is not const, and does not write through it.
uint8_t* IsalBytes(const char* bytes) {
  return reinterpret_cast<uint8_t*>(const_cast<char*>(bytes));
}

// Appends the compressed input. False, with `out` unchanged, unless that saves an eighth.
bool AppendDeflated(std::string_view in, std::string* scratch, std::string* out) {
  scratch->resize(ISAL_DEF_LVL1_DEFAULT);
  size_t before = out->size();
  out->resize(before + in.size() - in.size() / 8);
  auto stream = std::make_unique_for_overwrite<isal_zstream>();
  isal_deflate_stateless_init(stream.get());
  stream->level = 1;
  stream->level_buf = IsalBytes(scratch->data());
  stream->level_buf_size = static_cast<uint32_t>(scratch->size());
  stream->next_in = IsalBytes(in.data());
  stream->avail_in = static_cast<uint32_t>(in.size());
  stream->next_out = IsalBytes(out->data() + before);
  stream->avail_out = static_cast<uint32_t>(out->size() - before);
  stream->end_of_stream = 1;
  bool fits = isal_deflate_stateless(stream.get()) == COMP_OK;
  out->resize(before + (fits ? stream->total_out : 0));
  return fits;
}

size_t SharedKeyBytes(std::string_view a, std::string_view b) {
  constexpr size_t kWord = 8;
  const size_t end = std::min(a.size(), b.size());
  size_t at = 0;
  while (at + kWord <= end && std::memcmp(&a[at], &b[at], kWord) == 0) at += kWord;
  while (at < end && a[at] == b[at]) ++at;
  return at;
}

// Whether the input inflates to exactly the size of `out`.
bool InflateInto(std::string_view in, std::string* out) {
  auto state = std::make_unique_for_overwrite<inflate_state>();
  isal_inflate_init(state.get());
  state->next_in = IsalBytes(in.data());
  state->avail_in = static_cast<uint32_t>(in.size());
  state->next_out = IsalBytes(out->data());
  state->avail_out = static_cast<uint32_t>(out->size());
  return isal_inflate_stateless(state.get()) == ISAL_DECOMP_OK && state->avail_out == 0;
}

}  // namespace

void RowBlockBuilder::Add(const BlockRow& row) {
  size_t shared = SharedKeyBytes(last_key_, row.key);
  Writer w(&rows_);
  w.Varint(shared);
  w.Bytes(row.key.substr(shared));
  last_key_.resize(shared);
  last_key_.append(row.key.substr(shared));
  if (row.deletes) return w.Varint(uint64_t{kDeleteRow});
  w.Varint(row.value.size() << kRowKindBits | (row.expires_at_ms != 0 ? kExpiringRow : kValueRow));
  if (row.expires_at_ms != 0) w.Varint(row.expires_at_ms);
  w.Raw(row.value);
}

std::string RowBlockBuilder::Finish(bool may_compress) {
  std::string block;
  Writer w(&block);
  w.Byte(kDeflateBlock);
  w.Fixed32(Crc32c(rows_));
  w.Varint(rows_.size());
  if (!may_compress || !AppendDeflated(rows_, &scratch_, &block)) {
    block[0] = static_cast<char>(kPlainBlock);
    w.Raw(rows_);
  }
  rows_.clear();
  last_key_.clear();
  return block;
}

bool RowBlockReader::Fail(std::string_view problem) {
  status_ = absl::InvalidArgumentError(absl::StrCat("block of rows: ", ToAbsl(problem)));
  rows_.clear();
  offset_ = 0;
  return false;
}

absl::Status RowBlockReader::Open(std::string_view block) {
  status_ = absl::OkStatus();
  Rewind();
  Reader r(block);
  uint8_t format = r.Byte();
  uint32_t crc32c = r.Fixed32();
  uint64_t size = r.Varint();
  if (!r.ok() || format > kDeflateBlock || size > kBlockRowsBytesMax) {
    Fail("the header is malformed");
    return status_;
  }
  format == kPlainBlock ? void(rows_ = r.rest()) : rows_.resize(size);
  bool complete = format == kPlainBlock ? rows_.size() == size : InflateInto(r.rest(), &rows_);
  if (!complete || Crc32c(rows_) != crc32c) Fail("the rows do not match their size or checksum");
  return status_;
}

void RowBlockReader::Rewind() {
  offset_ = 0;
  key_.clear();
}

bool RowBlockReader::Next() {
  if (offset_ == rows_.size()) return false;
  if (offset_ > kRowBlockBytesMax)
    return Fail(absl::StrCat("a row starts at byte ", offset_, ", limit ", kRowBlockBytesMax));
  Reader r(std::string_view(rows_).substr(offset_));
  uint64_t shared = r.Varint();
  std::string_view rest = r.Bytes();
  uint64_t tag = r.Varint();
  uint64_t kind = tag & ((1 << kRowKindBits) - 1);
  uint64_t value_bytes = tag >> kRowKindBits;
  row_.deletes = kind == kDeleteRow;
  row_.expires_at_ms = kind == kExpiringRow ? r.Varint() : 0;
  if (!r.ok() || shared > key_.size() || kind > kDeleteRow || value_bytes > r.rest().size() ||
      (row_.deletes && value_bytes != 0) || (kind == kExpiringRow && row_.expires_at_ms == 0)) {
    return Fail("a row is malformed");
  }
  if (rest <= std::string_view(key_).substr(shared))
    return Fail("a key is empty, or not above the previous key");
  key_.resize(shared);
  key_.append(rest);
  row_.key = key_;
  row_.value = r.rest().substr(0, value_bytes);
  offset_ = rows_.size() - r.rest().size() + value_bytes;
  return true;
}

absl::StatusOr<CheckedBlock> CheckBlock(std::string block) {
  RowBlockReader reader;
  absl::Status opened = reader.Open(block);
  if (!opened.ok()) return opened;
  CheckedBlock checked;
  auto beyond = [&](const char* field, uint64_t found, uint64_t limit) {
    return absl::InvalidArgumentError(absl::StrCat("row ", Printable(reader.row().key), ": ", field,
                                                   " is ", found, ", limit ", limit));
  };
  while (reader.Next()) {
    const BlockRow& row = reader.row();
    if (row.key.size() > kKeyBytesMax) return beyond("the key size", row.key.size(), kKeyBytesMax);
    if (row.value.size() > kValueBytesMax)
      return beyond("the value size", row.value.size(), kValueBytesMax);
    if (row.expires_at_ms > kExpiresAtMillisMax)
      return beyond("the expiry", row.expires_at_ms, kExpiresAtMillisMax);
    if (checked.rows++ == 0) checked.first_key = row.key;
    checked.bytes += row.key.size() + row.value.size();
    checked.expiring = checked.expiring || row.expires_at_ms != 0;
  }
  if (!reader.status().ok()) return reader.status();
  if (checked.rows == 0) return absl::InvalidArgumentError("block of rows: it has no rows");
  checked.last_key = reader.row().key;
  checked.block = std::move(block);
  return checked;
}

}  // namespace kvd
