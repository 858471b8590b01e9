// Whether a stored version is temporary. Pure.
#pragma once

#include "server/group/etcd/stamp.h"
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

}  // namespace kvd::shard
