#include "server/group/usage/quota_account.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::shard {
namespace {

constexpr uint64_t kQuotaRetryMillis = 20;

// The bytes that a group may write without a measurement. The allowed excess is a tenth of the
// data, which bounds the cost of measuring for each written byte.
uint64_t UnmeasuredMax(const StorageQuota& quota, const StorageUsage& usage) {
  KVD_CHECK(quota.HistoryOf(usage) < quota.HistoryLimit());
  KVD_CHECK(!quota.limits_values() || usage.live < quota.bytes);
  uint64_t history = quota.HistoryLimit() - quota.HistoryOf(usage) +
                     std::max(quota.HistoryLimit(), usage.live) / 10;
  if (!quota.limits_values()) return history;
  return std::min(history, quota.bytes - usage.live + quota.bytes / 10);
}

}  // namespace

StorageUsage QuotaAccount::InGroup() const {
  if (complete) return measured;
  return {std::max(measured.live, reported.live), std::max(measured.history, reported.history),
          std::max(measured.recent, reported.recent), measured.unmeasured};
}

StorageUsage QuotaAccount::InCluster() const {
  StorageUsage usage = InGroup() += elsewhere;
  usage.live = std::max(usage.live, last_live);
  return usage;
}

absl::Status QuotaAccount::CheckWrite() const {
  StorageUsage usage = InCluster();
  absl::Status status = quota.CheckWrite(usage);
  if (status.ok()) {
    if (measured.unmeasured < UnmeasuredMax(quota, usage)) return status;
    return BusyError(absl::StrCat("prefix ", Printable(quota.prefix),
                                  " may have reached its storage quota, and is being measured"),
                     kQuotaRetryMillis);
  }
  // A shard that has just moved is counted by both of its groups.
  bool certain = IsMeasured(last_delete) && (full_confirmed || !quota.CheckWrite(measured).ok());
  return certain ? status : BusyError(FromAbsl(status.message()), kQuotaRetryMillis);
}

bool QuotaAccount::IsUrgent() const {
  if (oldest_change == kNoChange) return false;
  StorageUsage usage = InCluster();
  return !complete || !IsMeasured(wanted) || !quota.CheckWrite(usage).ok() ||
         usage.unmeasured > UnmeasuredMax(quota, usage) / 2;
}

void QuotaAccount::Tick(MonotonicTime now) {
  constexpr Duration kReportDelayMax = milliseconds(2'500);
  if (quota.CheckWrite(InCluster()).ok()) {
    full_since.reset();
  } else if (!full_since) {
    full_since = now;
  }
  full_confirmed = full_since && now - *full_since >= kReportDelayMax;
}

}  // namespace kvd::shard
