// What etcd knows of a version beside its value, as storage::Version::stamp holds it. Pure.
//
//   stamp = mod (varint) [create (varint) version (varint) lease (signed varint)]
//
// A tombstone has `mod` alone.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/foundation/encoding/codec.h"

namespace kvd::etcd {

// The revision of a keyspace that has just been opened.
inline constexpr int64_t kFirstRevision = 1;

struct Stamp {
  int64_t mod = 0;
  int64_t create = 0;
  int64_t version = 0;  // 0: the key does not exist
  int64_t lease = 0;

  bool exists() const { return version != 0; }
  // The stamp of a put at `revision` that follows this version.
  Stamp Put(int64_t revision, int64_t new_lease) const {
    return {revision, exists() ? create : revision, version + 1, new_lease};
  }

  std::string Encode() const {
    std::string out;
    Writer w(&out);
    w.Varint(static_cast<uint64_t>(mod));
    if (!exists()) return out;
    w.Varint(static_cast<uint64_t>(create));
    w.Varint(static_cast<uint64_t>(version));
    w.SignedVarint(lease);
    return out;
  }

  // A version without a stamp was written before the keyspace was opened.
  static Stamp Decode(std::string_view bytes) {
    if (bytes.empty()) return {kFirstRevision, kFirstRevision, 1, 0};
    Reader r(bytes);
    Stamp stamp{static_cast<int64_t>(r.Varint())};
    if (r.Done()) return stamp;
    stamp.create = static_cast<int64_t>(r.Varint());
    stamp.version = static_cast<int64_t>(r.Varint());
    stamp.lease = r.SignedVarint();
    return stamp;
  }
};

}  // namespace kvd::etcd
