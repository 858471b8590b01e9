// Records of leases, among the stores' own keys (proto/types/own_keys.h). Pure.
//
//   a lease = mark 'l' id (8 B)               -> milliseconds that it is granted for (8 B)
//   a key that was put with it = ... the key  -> nothing
//   its owner, if any = mark 'o' id           -> the user's name
//   a lease that has ended = mark 'e' id      -> nothing, for a minute: no copy of the request that
//                                                granted it may begin it again
//
// A key and its record are put atomically, so they have the same version. A modified value keeps
// the timestamp of its put (storage::Version::put_at). If that differs from the record's version,
// the key was put again, without the lease or with another one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/foundation/encoding/codec.h"
#include "proto/types/key_range.h"
#include "proto/types/own_keys.h"

namespace kvd::lease {

inline constexpr size_t kLeaseKeyBytes = kOwnMarkBytes + 1 + 8;

inline std::string LeasesPrefix() { return OwnKeysStart() + 'l'; }

inline std::string LeaseKey(uint64_t id) {
  std::string key = LeasesPrefix();
  Writer(&key).Fixed64(id);
  return key;
}

inline constexpr uint64_t kEndedMillis = 60'000;
inline std::string EndedKey(uint64_t id) {
  std::string key = OwnKeysStart() + 'e';
  Writer(&key).Fixed64(id);
  return key;
}

// A record of its own: earlier versions of kvctl restore accept only a TTL in the lease's record.
inline std::string OwnersPrefix() { return OwnKeysStart() + 'o'; }
inline std::string OwnerKey(uint64_t id) {
  std::string key = OwnersPrefix();
  Writer(&key).Fixed64(id);
  return key;
}

// The lease, if `record` is an OwnerKey.
inline std::optional<uint64_t> ParseOwnerKey(std::string_view record) {
  if (record.size() != kLeaseKeyBytes || !record.starts_with(OwnersPrefix())) return std::nullopt;
  return Reader(record.substr(kOwnMarkBytes + 1)).Fixed64();
}

inline std::string AttachedKey(uint64_t id, std::string_view key) {
  return LeaseKey(id).append(key);
}

// Records of all keys that were put with the lease.
inline KeyRange AttachedTo(uint64_t id) { return {LeaseKey(id) + '\0', PrefixEnd(LeaseKey(id))}; }

struct RecordedKey {
  uint64_t lease = 0;
  std::string key;  // that was put with it; empty: this is the lease's own record
};

inline std::optional<RecordedKey> ParseRecordKey(std::string_view record) {
  if (record.size() < kLeaseKeyBytes || !record.starts_with(LeasesPrefix())) return std::nullopt;
  Reader reader(record.substr(kOwnMarkBytes + 1));
  uint64_t id = reader.Fixed64();
  return RecordedKey{id, std::string(reader.rest())};
}

inline std::string EncodeTtl(uint64_t ttl_ms) {
  std::string value;
  Writer(&value).Fixed64(ttl_ms);
  return value;
}

// 0: malformed.
inline uint64_t DecodeTtl(std::string_view value) {
  Reader reader(value);
  uint64_t ttl_ms = reader.Fixed64();
  return reader.Done() ? ttl_ms : 0;
}

}  // namespace kvd::lease
