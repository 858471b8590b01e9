// Runs the scans of a leader's UsageMap on a worker, and measures the effects of bulk changes.
// Lives on the group's loop.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/group/replica/replica_state.h"
#include "server/group/replica/timestamps.h"
#include "server/group/usage/effect_scan.h"

namespace kvd::shard {

class UsageMeter {
 public:
  // See UsageRequest in quota.proto.
  struct ChangeQuery {
    uint64_t id = 0;
    std::vector<std::string> prefixes;
    std::vector<Timestamp> tokens;
    bool exact = false;
  };

  // Both outlive it.
  UsageMeter(ReplicaState* replica, Timestamps* timestamps);

  void SetQuotas(const std::vector<QuotaShare>& shares);
  // Only a leader's accounts have measurements.
  const UsageMap::Accounts& Accounts() const { return replica_.usage.accounts(); }
  // Busy until the effects are known and, for an exact query, Accounts() includes all earlier
  // writes. NOT_FOUND if the rows are no longer staged. Requires: the replica is ready.
  absl::StatusOr<ChangeEffects> Measure(const ChangeQuery& query);

  void OnRoleChange();
  void Stop() { timer_.reset(); }

 private:
  struct OpenQuery {
    UsageRound round = 0;
    MonotonicTime asked_at;
    std::optional<absl::StatusOr<ChangeEffects>> effects;
  };

  void Wake();
  void Run();
  void Scan(const UsageMap::Due& due, const UsageHorizons& horizons);
  absl::Status StartQuery(const ChangeQuery& query);

  ReplicaState& replica_;
  Timestamps* const timestamps_;
  std::unique_ptr<Timer> timer_;
  bool waking_ = false;
  bool scanning_ = false;
  MonotonicTime last_scan_ended_ = kLongAgo;
  Duration last_scan_took_{};
  std::map<uint64_t, OpenQuery> queries_;  // by ID
};

}  // namespace kvd::shard
