// Conversions of the messages in quota.proto. Pure.
#pragma once

#include <algorithm>

#include "kvd/internal/v1/quota.pb.h"
#include "proto/types/key_range.h"
#include "proto/types/storage_quota.h"

namespace kvd::node {

inline StorageUsage StorageUsageOf(const internal::v1::GroupUsage& usage) {
  return {usage.live(), usage.history(), usage.recent(), usage.unmeasured()};
}

inline StorageQuota StorageQuotaOf(const internal::v1::QuotaTable::Entry& entry) {
  return {entry.prefix(), entry.bytes(), entry.history_bytes(), entry.of_keyspace()};
}

inline KeyRange QuotaKeysOf(const internal::v1::QuotaTable::Entry& entry) {
  return {entry.prefix(), PrefixEnd(entry.prefix())};
}

// The sum over the groups of one quota.
struct ClusterUsage {
  explicit ClusterUsage(const internal::v1::QuotaTable::Entry& entry) {
    for (const internal::v1::GroupUsage& group : entry.groups()) {
      usage += StorageUsageOf(group);
      complete = complete && group.complete();
      keyspace_bytes += group.keyspace_bytes();
    }
    if (!complete) usage.live = std::max(usage.live, entry.last_live());
  }

  StorageUsage usage;
  bool complete = true;
  uint64_t keyspace_bytes = 0;
};

}  // namespace kvd::node
