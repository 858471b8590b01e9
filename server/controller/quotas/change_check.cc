#include "server/controller/quotas/change_check.h"

#include <utility>

namespace kvd::node {

void ChangeCheck::Start() {
  survey_ = std::make_unique<UsageSurvey>(loop_, caller_, query_,
                                          std::bind_front(&ChangeCheck::Decide, this));
}

// Most changes fit even if they replace nothing and all unmeasured writes were inserts. Only the
// others need an exact measurement.
void ChangeCheck::Decide(const absl::StatusOr<UsageSurvey::Result>& result) {
  if (!result.ok()) return std::exchange(done_, nullptr)(result.status());
  absl::Status status;
  bool certain = true;
  for (const auto& entry : result->table.entries()) {
    const shard::ChangeEffect& effect = result->effects.at(entry.prefix());
    ClusterUsage sum(entry);
    StorageQuota quota = StorageQuotaOf(entry);
    status.Update(quota.CheckChange(sum.usage, effect.added, effect.removed));
    sum.usage.live += effect.added;
    certain = certain && (effect.added == 0 || (sum.complete && !quota.MayReach(sum.usage, 100)));
  }
  if (certain || std::exchange(query_.exact, true)) return std::exchange(done_, nullptr)(status);
  Start();
}

}  // namespace kvd::node
