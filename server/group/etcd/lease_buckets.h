// Compares the leases of two keyspaces by buckets, so that only the differing buckets are copied to
// a standby. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "server/group/etcd/keyspace.h"

namespace kvd::etcd {

inline constexpr size_t kLeaseBucketsMax = 8'192;

// The TTL in seconds by lease ID, in the order of the IDs.
using LeaseTtls = std::vector<std::pair<int64_t, int64_t>>;

// The complete content of some buckets.
struct LeaseBuckets {
  uint64_t count = 0;  // of all buckets
  std::map<uint64_t, LeaseTtls> buckets;
};

LeaseTtls TtlsOf(const Keyspace& keyspace);
// One for each of `count` buckets; 0 chooses the count by the number of leases.
std::vector<uint64_t> LeaseDigests(const LeaseTtls& leases, size_t count = 0);
// The buckets of `leases` whose digests differ from `digests`, which is not empty.
LeaseBuckets DifferingBuckets(const LeaseTtls& leases, const std::vector<uint64_t>& digests);
// New leases count as granted at `now`.
void ReplaceBuckets(const LeaseBuckets& replacement, GroupId group, Timestamp now,
                    Keyspace* keyspace, storage::WriteBatch* batch);

}  // namespace kvd::etcd
