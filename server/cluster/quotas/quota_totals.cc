#include "server/cluster/quotas/quota_totals.h"

#include <algorithm>
#include <utility>

#include "server/cluster/quotas/usage_messages.h"

namespace kvd::node {

uint64_t QuotaTotalsMachine::TotalOf(const std::string& prefix) const {
  const auto& totals = record().totals();
  auto found = std::partition_point(totals.begin(), totals.end(), [&prefix](const auto& total) {
    return total.prefix() < prefix;
  });
  return found != totals.end() && found->prefix() == prefix ? found->live() : 0;
}

std::optional<internal::v1::QuotaTotals> QuotaTotalsSampler::Sample(
    const internal::v1::QuotaTable& table, const QuotaTotalsMachine& recorded, MonotonicTime now) {
  // For less than this time, complete reports can miss a shard that has moved, or count it twice.
  constexpr Duration kPeriod = std::chrono::seconds(3);
  for (const auto& entry : table.entries()) {
    if (!ClusterUsage(entry).complete) candidates_.erase(entry.prefix());
  }
  if (now < period_end_) return std::nullopt;
  period_end_ = now + kPeriod;
  const auto confirmed = std::exchange(candidates_, {});
  internal::v1::QuotaTotals record;
  bool differs = false;
  for (const auto& entry : table.entries()) {
    if (!StorageQuotaOf(entry).limits_values()) continue;
    const ClusterUsage sum(entry);
    if (sum.complete) candidates_[entry.prefix()] = sum.usage.live;
    const uint64_t before = recorded.TotalOf(entry.prefix());
    auto found = confirmed.find(entry.prefix());
    const uint64_t live =
        found == confirmed.end() ? before : std::min(found->second, sum.usage.live);
    auto* total = record.add_totals();
    total->set_prefix(entry.prefix());
    total->set_live(live);
    auto [low, high] = std::minmax(before, live);
    differs = differs || high - low > entry.bytes() / 100 ||
              (low < entry.bytes() && entry.bytes() <= high);
  }
  if (!differs && record.totals_size() == recorded.record().totals_size()) return std::nullopt;
  return record;
}

}  // namespace kvd::node
