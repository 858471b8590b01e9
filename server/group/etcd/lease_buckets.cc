#include "server/group/etcd/lease_buckets.h"

#include <algorithm>
#include <bit>

namespace kvd::etcd {
namespace {

// The finaliser of SplitMix64. Both clusters must compute the same value.
uint64_t MixLeaseBits(uint64_t bits) {
  bits = (bits ^ (bits >> 30)) * 0xBF58476D1CE4E5B9;
  bits = (bits ^ (bits >> 27)) * 0x94D049BB133111EB;
  return bits ^ (bits >> 31);
}

uint64_t BucketOfLease(int64_t id, uint64_t count) {
  return MixLeaseBits(static_cast<uint64_t>(id)) % count;
}

}  // namespace

LeaseTtls TtlsOf(const Keyspace& keyspace) {
  LeaseTtls ttls;
  ttls.reserve(keyspace.leases.size());
  for (const auto& [id, lease] : keyspace.leases) ttls.emplace_back(id, lease.ttl_s);
  return ttls;
}

std::vector<uint64_t> LeaseDigests(const LeaseTtls& leases, size_t count) {
  if (count == 0)
    count = std::clamp<size_t>(std::bit_ceil(leases.size() / 64), 16, kLeaseBucketsMax);
  std::vector<uint64_t> digests(count);
  for (auto [id, ttl_s] : leases) {
    digests[BucketOfLease(id, count)] +=
        MixLeaseBits(MixLeaseBits(static_cast<uint64_t>(id)) + static_cast<uint64_t>(ttl_s));
  }
  return digests;
}

LeaseBuckets DifferingBuckets(const LeaseTtls& leases, const std::vector<uint64_t>& digests) {
  LeaseBuckets out{digests.size(), {}};
  const std::vector<uint64_t> own = LeaseDigests(leases, digests.size());
  for (size_t i = 0; i < own.size(); ++i) {
    if (own[i] != digests[i]) out.buckets[i];
  }
  if (out.buckets.empty()) return out;
  for (const auto& lease : leases) {
    auto bucket = out.buckets.find(BucketOfLease(lease.first, out.count));
    if (bucket != out.buckets.end()) bucket->second.push_back(lease);
  }
  return out;
}

void ReplaceBuckets(const LeaseBuckets& replacement, GroupId group, Timestamp now,
                    Keyspace* keyspace, storage::WriteBatch* batch) {
  if (replacement.buckets.empty()) return;
  for (const auto& lease : TtlsOf(*keyspace)) {
    auto bucket = replacement.buckets.find(BucketOfLease(lease.first, replacement.count));
    if (bucket == replacement.buckets.end() || std::ranges::binary_search(bucket->second, lease))
      continue;
    keyspace->EraseLease(lease.first);
    keyspace->StoreLease(lease.first, *batch, group);
  }
  for (const auto& [number, leases] : replacement.buckets) {
    for (auto [id, ttl_s] : leases) {
      if (keyspace->AddLease(id, {ttl_s, now})) keyspace->StoreLease(id, *batch, group);
    }
  }
}

}  // namespace kvd::etcd
