// Adds to a backup's rows what it needs to restore the leases of etcd's keys. Pure.
#pragma once

#include "kvd/v1/kv.pb.h"
#include "server/group/etcd/keyspace.h"
#include "server/group/etcd/stamp.h"
#include "server/storage/mvcc/version.h"

namespace kvd::service {

// Sets `out->etcd_lease` if `version` has such a lease. `keyspace` is that of the key's group.
inline void NoteEtcdLease(const etcd::Keyspace& keyspace, const storage::Version& version,
                          v1::Version* out) {
  int64_t id = etcd::Stamp::Decode(version.stamp).lease;
  if (id == 0) return;
  out->mutable_etcd_lease()->set_id(id);
  auto lease = keyspace.leases.find(id);
  if (lease != keyspace.leases.end()) out->mutable_etcd_lease()->set_ttl_s(lease->second.ttl_s);
}

}  // namespace kvd::service
