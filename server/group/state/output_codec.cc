#include "server/group/state/output_codec.h"

#include "server/group/state/shard_codec.h"

namespace kvd::shard {
namespace {

void EncodeRanges(Writer& w, const std::vector<KeyRange>& ranges) {
  w.Varint(ranges.size());
  for (const KeyRange& range : ranges) EncodeRange(w, range);
}

std::vector<KeyRange> DecodeRanges(Reader& r) {
  std::vector<KeyRange> ranges;
  for (uint64_t left = r.Count(); left > 0 && r.ok(); --left) ranges.push_back(DecodeRange(r));
  return ranges;
}

constexpr uint8_t kMerge = 1;
constexpr uint8_t kDistinct = 2;
constexpr uint8_t kExclusive = 4;
constexpr uint8_t kHasExpiryOffset = 8;
constexpr uint8_t kHasWriter = 16;
constexpr uint8_t kAllowsExpiry = 32;

void EncodeBlocks(Writer& w, const std::vector<CheckedBlock>& blocks) {
  w.Varint(blocks.size());
  for (const CheckedBlock& block : blocks) {
    w.Bytes(block.first_key);
    w.Bytes(block.last_key);
    w.Varint(block.rows);
    w.Varint(block.bytes);
    w.Byte(block.expiring ? 1 : 0);
    w.Bytes(block.block);
  }
}

std::vector<CheckedBlock> DecodeBlocks(Reader& r) {
  std::vector<CheckedBlock> blocks;
  for (uint64_t left = r.Count(); left > 0 && r.ok(); --left) {
    CheckedBlock& block = blocks.emplace_back();
    block.first_key = r.Bytes();
    block.last_key = r.Bytes();
    block.rows = r.Varint();
    block.bytes = r.Varint();
    block.expiring = r.Byte() != 0;
    block.block = r.Bytes();
  }
  return blocks;
}

}  // namespace

void EncodeOutputStep(Writer& w, const OutputStep& s) {
  w.Byte(static_cast<uint8_t>(s.kind));
  w.Fixed64(s.owner.submitted.value());
  w.Varint(s.owner.job);
  w.Fixed64(s.closed_below.value());
  w.Varint(s.round);
  EncodeRange(w, s.range);
  w.Byte(static_cast<uint8_t>((s.merge ? kMerge : 0) | (s.distinct ? kDistinct : 0) |
                              (s.exclusive ? kExclusive : 0) | (s.writer ? kHasWriter : 0) |
                              (s.allows_expiry ? kAllowsExpiry : 0)));
  w.Fixed64(s.token.value());
  w.Bytes(s.rows);
  w.Fixed64(s.at.value());
  w.Varint(s.limit);
  if (s.owner.bulk()) EncodeBlocks(w, s.blocks);
  if (s.writer) w.Fixed64(s.writer.value());
}

bool DecodeOutputStep(Reader& r, OutputStep* s) {
  s->kind = static_cast<OutputStepKind>(r.Byte());
  s->owner.submitted = Timestamp(r.Fixed64());
  s->owner.job = r.Varint();
  s->closed_below = Timestamp(r.Fixed64());
  s->round = r.Varint();
  s->range = DecodeRange(r);
  uint8_t flags = r.Byte();
  s->merge = (flags & kMerge) != 0;
  s->distinct = (flags & kDistinct) != 0;
  s->token = Timestamp(r.Fixed64());
  s->rows = r.Bytes();
  s->at = Timestamp(r.Fixed64());
  s->limit = static_cast<uint32_t>(r.Varint());
  s->exclusive = (flags & kExclusive) != 0;
  s->allows_expiry = (flags & kAllowsExpiry) != 0;
  if (s->owner.bulk()) s->blocks = DecodeBlocks(r);
  if ((flags & kHasWriter) != 0) s->writer = Timestamp(r.Fixed64());
  int known = kMerge | kDistinct | (s->owner.bulk() ? kExclusive | kAllowsExpiry : 0) |
              (s->owner.bulk() && s->writer ? kHasWriter : 0);
  return r.ok() && (flags & ~known) == 0 && s->kind >= OutputStepKind::kOpen &&
         s->kind <= OutputStepKind::kDiscard;
}

size_t BlockBytesOf(const OutputStep& step) {
  constexpr size_t kEach = 32;  // lengths and numbers
  size_t bytes = 0;
  for (const CheckedBlock& block : step.blocks)
    bytes += kEach + block.first_key.size() + block.last_key.size() + block.block.size();
  return bytes;
}

std::string Encode(const OutputStep& step) {
  constexpr size_t kHead = 128;  // beside ranges and rows
  std::string out;
  out.reserve(kHead + step.range.start.size() + step.range.end.size() + step.rows.size() +
              BlockBytesOf(step));
  Writer w(&out);
  EncodeOutputStep(w, step);
  return out;
}

std::string EncodeLiveKeys(const std::vector<std::string>& keys) {
  std::string out;
  Writer w(&out);
  w.Varint(keys.size());
  for (const std::string& key : keys) w.Bytes(key);
  return out;
}

std::optional<std::vector<std::string>> DecodeLiveKeys(std::string_view bytes) {
  Reader r(bytes);
  std::vector<std::string> keys;
  for (uint64_t left = r.Count(); left > 0 && r.ok(); --left) keys.emplace_back(r.Bytes());
  if (bytes.empty() || !r.Done()) return std::nullopt;
  return keys;
}

std::string Encode(const OutputAnswer& answer) {
  std::string out;
  Writer w(&out);
  w.Fixed64(answer.token.value());
  w.Fixed64(answer.prepared.value());
  w.Byte(answer.done ? 1 : 0);
  EncodeRanges(w, answer.ranges);
  if (answer.rows != 0) w.Varint(answer.rows);
  return out;
}

std::optional<OutputAnswer> DecodeOutputAnswer(std::string_view bytes) {
  Reader r(bytes);
  OutputAnswer answer;
  answer.token = Timestamp(r.Fixed64());
  answer.prepared = Timestamp(r.Fixed64());
  answer.done = r.Byte() != 0;
  answer.ranges = DecodeRanges(r);
  if (!r.Done()) answer.rows = r.Varint();
  if (!r.Done()) return std::nullopt;
  return answer;
}

std::string Encode(const OutputRecord& record) {
  std::string out;
  Writer w(&out);
  w.Fixed64(record.owner.submitted.value());
  w.Varint(record.owner.job);
  w.Byte(static_cast<uint8_t>(record.phase));
  w.Varint(record.round);
  EncodeRange(w, record.range);
  w.Byte(record.merge ? kMerge : 0);
  w.Fixed64(record.token.value());
  w.Fixed64(record.prepared.value());
  w.Fixed64(record.at.value());
  w.Bytes(record.resolved);
  EncodeRanges(w, record.ranges);
  w.Fixed64(record.since.value());
  if (!record.owner.bulk()) return out;
  w.Byte(static_cast<uint8_t>(
      (record.exclusive ? kExclusive : 0) | (record.expiry_offset_ms ? kHasExpiryOffset : 0) |
      (record.writer ? kHasWriter : 0) | (record.allows_expiry ? kAllowsExpiry : 0)));
  w.Varint(record.rows);
  w.Bytes(record.last_key);
  if (record.expiry_offset_ms) w.SignedVarint(*record.expiry_offset_ms);
  if (record.writer) w.Fixed64(record.writer.value());
  return out;
}

std::optional<OutputRecord> DecodeOutputRecord(std::string_view bytes) {
  Reader r(bytes);
  OutputRecord record;
  record.owner.submitted = Timestamp(r.Fixed64());
  record.owner.job = r.Varint();
  record.phase = static_cast<OutputPhase>(r.Byte());
  record.round = r.Varint();
  record.range = DecodeRange(r);
  record.merge = r.Byte() != 0;
  record.token = Timestamp(r.Fixed64());
  record.prepared = Timestamp(r.Fixed64());
  record.at = Timestamp(r.Fixed64());
  record.resolved = r.Bytes();
  record.ranges = DecodeRanges(r);
  // Not there in what was written before shards waited.
  record.since = r.Done() ? record.token : Timestamp(r.Fixed64());
  if (record.owner.bulk()) {
    uint8_t flags = r.Byte();
    record.exclusive = (flags & kExclusive) != 0;
    record.allows_expiry = (flags & kAllowsExpiry) != 0;
    record.rows = r.Varint();
    record.last_key = r.Bytes();
    if ((flags & kHasExpiryOffset) != 0) record.expiry_offset_ms = r.SignedVarint();
    if ((flags & kHasWriter) != 0) record.writer = Timestamp(r.Fixed64());
  }
  bool known = record.phase >= OutputPhase::kStaging && record.phase <= OutputPhase::kCommitted;
  if (!known || !r.Done()) return std::nullopt;
  return record;
}

void AppendOutputRow(std::string* rows, const OutputRow& row) {
  Writer w(rows);
  w.Bytes(row.key);
  w.Varint(row.partition);
  w.Fixed32(row.crc32c);
  w.Bytes(row.value);
}

OutputRow ReadOutputRow(Reader& r) {
  OutputRow row;
  row.key = r.Bytes();
  row.partition = static_cast<uint32_t>(r.Varint());
  row.crc32c = r.Fixed32();
  row.value = r.Bytes();
  return row;
}

bool ForEachOutputRow(std::string_view rows, const std::function<bool(const OutputRow&)>& row) {
  Reader r(rows);
  while (!r.Done()) {
    OutputRow next = ReadOutputRow(r);
    if (!r.ok() || !row(next)) return false;
  }
  return true;
}

bool IsOutputRow(const storage::Version& version, Timestamp written) {
  constexpr uint64_t kJobMillisMax = uint64_t{31} * 86'400'000;
  constexpr uint64_t kPartitionsMax = 50'000;
  Timestamp submitted(version.writer.client.value());
  return version.writer && submitted < written &&
         MillisOf(written) - MillisOf(submitted) <= kJobMillisMax &&
         version.writer.sequence.value() <= kPartitionsMax;
}

}  // namespace kvd::shard
