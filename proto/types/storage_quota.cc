#include "proto/types/storage_quota.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/released_errors.h"

namespace kvd {
namespace {

constexpr uint64_t StorageUsage::*kUsageFields[] = {
    &StorageUsage::live, &StorageUsage::history, &StorageUsage::recent, &StorageUsage::unmeasured};

absl::Status ValuesRefusal(const StorageQuota& quota, const std::string& size) {
  return QuotaError(absl::StrCat(kQuotaRefusalText, "prefix ", Printable(quota.prefix), size,
                                 " bytes, and its quota is ", quota.bytes,
                                 "; delete keys, or raise it with kvctl quota set"));
}

absl::Status CheckHistoryLimit(const StorageQuota& quota, const StorageUsage& usage) {
  if (quota.HistoryOf(usage) < quota.HistoryLimit()) return absl::OkStatus();
  return QuotaError(absl::StrCat(
      kQuotaRefusalText, "prefix ", Printable(quota.prefix), " has ", quota.HistoryOf(usage),
      " bytes of history", quota.history_bytes == 0 ? " from the last 10 minutes" : "",
      ", and the limit is ", quota.HistoryLimit(),
      "; wait until it expires, or raise the limit with kvctl quota set --history"));
}

}  // namespace

StorageUsage& StorageUsage::operator+=(const StorageUsage& other) {
  for (auto field : kUsageFields) this->*field += other.*field;
  return *this;
}

StorageUsage& StorageUsage::operator-=(const StorageUsage& other) {
  for (auto field : kUsageFields) this->*field -= std::min(this->*field, other.*field);
  return *this;
}

uint64_t StorageQuota::HistoryLimit() const {
  return history_bytes != 0 ? history_bytes : 10 * std::min(bytes, kQuotaBytesMax);
}

bool StorageQuota::MayReach(const StorageUsage& usage, uint64_t percent) const {
  return (limits_values() && usage.live + usage.unmeasured >= bytes / 100 * percent) ||
         HistoryOf(usage) + usage.unmeasured >= HistoryLimit() / 100 * percent;
}

absl::Status StorageQuota::CheckWrite(const StorageUsage& usage) const {
  if (limits_values() && usage.live >= bytes)
    return ValuesRefusal(*this, absl::StrCat(" has ", usage.live));
  return CheckHistoryLimit(*this, usage);
}

absl::Status StorageQuota::CheckChange(const StorageUsage& usage, uint64_t added,
                                       uint64_t removed) const {
  if (limits_values() && added > removed && usage.live + (added - removed) > bytes) {
    return ValuesRefusal(*this, absl::StrCat(" would grow from ", usage.live, " to ",
                                             usage.live + (added - removed)));
  }
  return added == 0 ? absl::OkStatus() : CheckHistoryLimit(*this, usage);
}

// A change that fits writes at most the larger of the quota and the present size. Its deletes name
// at most the present keys.
absl::Status StorageQuota::CheckStaged(uint64_t live, uint64_t staged) const {
  if (!limits_values() || staged <= std::max(bytes, live) + live) return absl::OkStatus();
  return ValuesRefusal(*this, absl::StrCat(" would receive at least ", staged));
}

}  // namespace kvd
