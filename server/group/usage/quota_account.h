// The state of one quota at the leader of one group, and its decisions on writes. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "proto/foundation/runtime/time.h"
#include "proto/types/storage_quota.h"

namespace kvd::shard {

// The controller's description of a quota for one group.
struct QuotaShare {
  StorageQuota quota;
  StorageUsage elsewhere;  // in all other groups
  StorageUsage reported;   // for this group, perhaps by an earlier leader
  uint64_t last_live = 0;  // in the cluster, while any measurement is incomplete; otherwise 0
};

// Numbers the measurements of a group. A change belongs to the round of the next measurement.
using UsageRound = uint64_t;
inline constexpr UsageRound kNoChange = UINT64_MAX;

struct QuotaAccount : QuotaShare {
  // While the measurement is incomplete, the last report is a lower bound.
  StorageUsage InGroup() const;
  StorageUsage InCluster() const;
  bool IsMeasured(UsageRound round) const { return oldest_change > round; }

  // RESOURCE_EXHAUSTED if the quota is used up. Busy if only a measurement can decide.
  absl::Status CheckWrite() const;
  // Whether writes wait for a measurement, or soon will.
  bool IsUrgent() const;
  // Call several times a second.
  void Tick(MonotonicTime now);

  // Sums over the segments of the prefix.
  StorageUsage measured;
  bool complete = true;
  UsageRound oldest_change = kNoChange;

  UsageRound last_delete = 0;
  UsageRound wanted = 0;  // a bulk change waits for this round
  std::optional<MonotonicTime> full_since;
  bool full_confirmed = false;  // for longer than a report can be outdated
};

}  // namespace kvd::shard
