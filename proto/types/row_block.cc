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

// As Writer::Varint. Returns the end.
char* PutVarint(uint64_t number, char* out) {
  for (; number >= 0x80; number >>= 7) *out++ = static_cast<char>(number | 0x80);
  *out++ = static_cast<char>(number);
  return out;
}

// As Reader::Varint, with the common case inlined.
[[gnu::always_inline]] inline uint64_t TakeVarint(Reader& reader) {
  const std::string_view rest = reader.rest();
  return !rest.empty() && static_cast<uint8_t>(rest[0]) < 0x80 ? reader.Byte() : reader.Varint();
}

// Consecutive keys mostly have the same length, and differ in their last bytes.
[[gnu::always_inline]] inline void ReplaceKeySuffix(size_t shared, std::string_view rest,
                                                    std::string* key) {
  constexpr size_t kLoopBytesMax = 4;
  if (key->size() != shared + rest.size()) key->resize(shared + rest.size());
  char* out = key->data() + shared;
  if (rest.size() > kLoopBytesMax) return void(std::memcpy(out, rest.data(), rest.size()));
  for (char c : rest) *out++ = c;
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
  const size_t shared = SharedKeyBytes(last_key_, row.key);
  const std::string_view rest(row.key.data() + shared, row.key.size() - shared);
  ReplaceKeySuffix(shared, rest, &last_key_);
  // One append for the fields before the value is much faster than one for each.
  constexpr size_t kShortRestBytes = 32, kVarintBytesMax = 10;
  char head[kShortRestBytes + 4 * kVarintBytesMax];
  char* at = PutVarint(rest.size(), PutVarint(shared, head));
  if (rest.size() <= kShortRestBytes) {
    for (char c : rest) *at++ = c;
  } else {
    rows_.append(head, static_cast<size_t>(at - head)).append(rest);
    at = head;
  }
  const bool expires = !row.deletes && row.expires_at_ms != 0;
  at = PutVarint(row.deletes
                     ? uint64_t{kDeleteRow}
                     : row.value.size() << kRowKindBits | (expires ? kExpiringRow : kValueRow),
                 at);
  if (expires) at = PutVarint(row.expires_at_ms, at);
  rows_.append(head, static_cast<size_t>(at - head));
  if (!row.deletes) rows_.append(row.value);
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

[[gnu::flatten]] bool RowBlockReader::Next() {
  if (offset_ == rows_.size()) return false;
  if (offset_ > kRowBlockBytesMax)
    return Fail(absl::StrCat("a row starts at byte ", offset_, ", limit ", kRowBlockBytesMax));
  Reader r({rows_.data() + offset_, rows_.size() - offset_});
  uint64_t shared = TakeVarint(r);
  std::string_view rest = r.Raw(TakeVarint(r));
  uint64_t tag = TakeVarint(r);
  uint64_t kind = tag & ((1 << kRowKindBits) - 1);
  uint64_t value_bytes = tag >> kRowKindBits;
  row_.deletes = kind == kDeleteRow;
  row_.expires_at_ms = kind == kExpiringRow ? r.Varint() : 0;
  if (!r.ok() || shared > key_.size() || kind > kDeleteRow || value_bytes > r.rest().size() ||
      (row_.deletes && value_bytes != 0) || (kind == kExpiringRow && row_.expires_at_ms == 0)) {
    return Fail("a row is malformed");
  }
  const std::string_view replaced(key_.data() + shared, key_.size() - shared);
  const bool rises_at_once = !rest.empty() && !replaced.empty() &&
                             static_cast<uint8_t>(rest[0]) > static_cast<uint8_t>(replaced[0]);
  if (!rises_at_once && rest <= replaced)
    return Fail("a key is empty, or not above the previous key");
  ReplaceKeySuffix(shared, rest, &key_);
  row_.key = key_;
  row_.value = {r.rest().data(), value_bytes};
  offset_ = rows_.size() - r.rest().size() + value_bytes;
  return true;
}

absl::StatusOr<CheckedBlock> CheckBlock(std::string block,
                                        const std::function<void(std::string_view key)>& visit) {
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
    if (visit != nullptr) visit(row.key);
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
