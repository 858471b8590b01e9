#include "server/storage/mvcc/version.h"

#include "proto/foundation/encoding/codec.h"

namespace kvd::storage {
namespace {

constexpr uint8_t kKindMask = 0x03;
constexpr uint8_t kHasWriter = 0x04;
constexpr uint8_t kHasExpiry = 0x08;
constexpr uint8_t kHasOutcome = 0x10;
constexpr uint8_t kHasStamp = 0x20;
constexpr uint8_t kHasPutAt = 0x40;
constexpr uint8_t kLeased = 0x80;

}  // namespace

std::string Encode(const Version& v) {
  std::string out;
  out.reserve(v.value.size() + v.outcome.size() + v.stamp.size() + 40);
  AppendEncoded(v, &out);
  return out;
}

[[gnu::flatten]] void AppendEncoded(const Version& v, std::string* out) {
  Writer writer(out);
  writer.Byte(static_cast<uint8_t>(
      static_cast<uint8_t>(v.kind) | (v.writer ? kHasWriter : 0) | (v.expiry ? kHasExpiry : 0) |
      (v.outcome.empty() ? 0 : kHasOutcome) | (v.stamp.empty() ? 0 : kHasStamp) |
      (v.put_at ? kHasPutAt : 0) | (v.leased ? kLeased : 0)));
  if (v.writer) {
    writer.Fixed64(v.writer.client.value());
    writer.Varint(v.writer.sequence);
  }
  if (v.expiry) writer.Fixed64(v.expiry.value());
  if (!v.outcome.empty()) writer.Bytes(v.outcome);
  if (!v.stamp.empty()) writer.Bytes(v.stamp);
  if (v.put_at) writer.Fixed64(v.put_at.value());
  writer.Fixed32(v.crc32c);
  writer.Raw(v.value);
}

[[gnu::flatten]] std::optional<Version> DecodeVersion(std::string_view bytes) {
  Reader reader(bytes);
  Version v;
  uint8_t flags = reader.Byte();
  uint8_t kind = flags & kKindMask;
  if (kind > static_cast<uint8_t>(VersionKind::kOutcome)) return std::nullopt;
  v.kind = static_cast<VersionKind>(kind);
  if ((flags & kHasWriter) != 0) {
    v.writer.client = ClientId(reader.Fixed64());
    v.writer.sequence = reader.Id<Sequence>();
  }
  if ((flags & kHasExpiry) != 0) v.expiry = Timestamp(reader.Fixed64());
  if ((flags & kHasOutcome) != 0) v.outcome = reader.Bytes();
  if ((flags & kHasStamp) != 0) v.stamp = reader.Bytes();
  if ((flags & kHasPutAt) != 0) v.put_at = Timestamp(reader.Fixed64());
  v.leased = (flags & kLeased) != 0;
  v.crc32c = reader.Fixed32();
  v.value = reader.rest();
  if (!reader.ok()) return std::nullopt;
  return v;
}

}  // namespace kvd::storage
