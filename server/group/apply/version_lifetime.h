// Whether a stored version is temporary. Pure.
#pragma once

#include "server/group/etcd/stamp.h"
#include "server/group/state/expiring_clock.h"
#include "server/storage/mvcc/version.h"

namespace kvd::shard {

// Whether the version is marked as attached to a lease, of kvd's API or of etcd's.
inline bool IsLeased(const storage::Version& version) {
  return version.leased ||
         (!version.stamp.empty() && etcd::Stamp::Decode(version.stamp).lease != 0);
}

// Whether the version has a TTL or a lease.
inline bool IsTemporary(const storage::Version& version) {
  return version.expiry || IsLeased(version);
}

// The time until an expiry; 0 if it has passed. Versions of cluster version 1 expire by timestamps.
inline uint64_t RemainingMillis(Timestamp expiry, uint64_t expiry_clock_ms, Timestamp now) {
  const bool by_clock = EndOf(expiry) != 0;
  const uint64_t end_ms = by_clock ? EndOf(expiry) : MillisOf(expiry);
  const uint64_t now_ms = by_clock ? expiry_clock_ms : MillisOf(now);
  return end_ms > now_ms ? end_ms - now_ms : 0;
}

}  // namespace kvd::shard
