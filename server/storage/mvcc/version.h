// The stored form of one version of a key:
//
//   version  = flags [writer] [expiry] [outcome] [stamp] [put_at] crc32c value
//   flags    = 1 B: kind (bits 0, 1), bit 2 writer, bit 3 expiry, bit 4 outcome, bit 5 stamp,
//              bit 6 put_at, bit 7 leased; the last two from cluster version 8 on
//   writer   = client id (8 B), sequence (varint)
//   expiry   = timestamp (8 B); its highest bit set: see kEndsByClock
//   outcome  = length (varint), bytes: what the command answered, beyond what the versions tell
//   stamp    = length (varint), bytes: server/group/etcd/stamp.h; from cluster version 7 on
//   put_at   = timestamp (8 B)
//   crc32c   = 4 B, over the user key, then the value; made by the writer
//
// Deletes are versions too. An outcome is a version that no read sees: it only tells a delayed
// attempt of its writer what became of the command.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/foundation/base/ids.h"
#include "proto/types/timestamp.h"

namespace kvd::storage {

enum class VersionKind : uint8_t { kValue = 0, kTombstone = 1, kOutcome = 2 };

// Marks an expiry on the group's expiry clock. It is above all timestamps, so reads see the value
// until the group deletes it.
inline constexpr uint64_t kEndsByClock = uint64_t{1} << 63;
constexpr Timestamp ExpiryAt(uint64_t end_ms) { return Timestamp(kEndsByClock | end_ms); }
// Milliseconds on that clock; 0: the version does not expire, or at a timestamp.
constexpr uint64_t EndOf(Timestamp expiry) {
  return expiry.value() < kEndsByClock ? 0 : expiry.value() & ~kEndsByClock;
}

struct WriterId {
  ClientId client;
  Sequence sequence;

  explicit operator bool() const { return static_cast<bool>(client); }
  bool operator==(const WriterId&) const = default;
};

// Views into the bytes it was decoded from, or into what the encoder was given.
struct Version {
  VersionKind kind = VersionKind::kValue;
  WriterId writer;
  Timestamp expiry;  // 0: never
  std::string_view outcome;
  std::string_view stamp;
  uint32_t crc32c = 0;
  std::string_view value;
  // Of a modified value: the timestamp of the put whose TTL and lease it keeps. 0: this is the put.
  Timestamp put_at;
  bool leased = false;  // the put attached one of kvd's leases (proto/types/lease_records.h)

  bool IsExpiredAt(Timestamp at) const { return expiry && at > expiry; }
  // Whether it gives a value to a reader at `at`, if it is the newest there.
  bool IsLiveAt(Timestamp at) const { return kind == VersionKind::kValue && !IsExpiredAt(at); }
};

std::string Encode(const Version& version);
void AppendEncoded(const Version& version, std::string* out);
// Empty if malformed. Does not check the checksum: see MvccReader.
std::optional<Version> DecodeVersion(std::string_view bytes);

}  // namespace kvd::storage
