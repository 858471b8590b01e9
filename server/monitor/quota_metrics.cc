#include "server/monitor/quota_metrics.h"

#include "absl/strings/escaping.h"
#include "proto/types/storage_quota.h"

namespace kvd::monitor {

void CollectQuotas(const v1::ListQuotasResponse& quotas, service::Metrics* metrics) {
  for (const auto& entry : quotas.quotas()) {
    StorageQuota quota{entry.quota().prefix(), entry.quota().bytes(),
                       entry.quota().history_bytes()};
    auto set = metrics->GaugeSetter({{"prefix", absl::CHexEscape(quota.prefix)}});
    set("kvd_quota_bytes", "Limit on the current values of a prefix, or 0", quota.bytes);
    set("kvd_quota_live_bytes", "Size of the current values of a prefix", entry.live_bytes());
    set("kvd_quota_history_limit_bytes", "Limit on the history of a prefix", quota.HistoryLimit());
    set("kvd_quota_history_bytes", "History of a prefix that counts towards its limit",
        quota.HistoryOf(
            {.history = entry.history_bytes(), .recent = entry.recent_history_bytes()}));
    set("kvd_quota_retained_bytes", "All retained history of a prefix", entry.history_bytes());
  }
}

}  // namespace kvd::monitor
