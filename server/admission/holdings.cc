#include "server/admission/holdings.h"

#include "proto/foundation/base/check.h"
#include "proto/types/error.h"

namespace kvd::admission {

Holdings::Holdings(const Capacities& capacities)
    : rules_{{{"connections", capacities.connections, 4},
              {"streams", capacities.streams, 16},
              {"request-streams", capacities.request_streams, 16},
              {"watches", capacities.watch_bytes, 16},
              {"http-calls", 512, 1, 128},
              {"http-streams", 512, 1, 128},
              {"dry-runs", 6, 1}}} {}

uint64_t Holdings::LimitOf(const Rule& rule, const Pool& pool, const Account& account,
                           uint64_t size) {
  KVD_CHECK(size > 0);
  const uint64_t share = ShareOf(rule.capacity, pool.size - account.size);
  const uint64_t fitting = share >= account.size ? account.count + (share - account.size) / size
                                                 : account.count * share / account.size;
  return std::clamp(fitting, rule.count_min, rule.count_max);
}

absl::StatusOr<Holdings::Hold> Holdings::Take(Held kind, const std::string& holder, uint64_t size) {
  constexpr uint64_t kRetryMillis = 1'000;
  const auto index = static_cast<size_t>(kind);
  MutexLock lock(&mutex_);
  Pool& pool = pools_[index];
  const auto entry = pool.accounts.try_emplace(holder).first;
  Account& account = entry->second;
  const uint64_t limit = LimitOf(rules_[index], pool, account, size);
  if (account.count >= limit)
    return BusyError(Holding{holder, rules_[index].name, account.count, limit}.LimitText(),
                     kRetryMillis);
  ++account.count;
  account.size += size;
  pool.size += size;
  return Hold(this, [self = shared_from_this(), index, entry, size](void*) {
    MutexLock returning(&self->mutex_);
    self->pools_[index].size -= size;
    entry->second.size -= size;
    if (--entry->second.count == 0) self->pools_[index].accounts.erase(entry);
  });
}

std::vector<Holding> Holdings::List() const {
  std::vector<Holding> all;
  MutexLock lock(&mutex_);
  for (size_t index = 0; index < kHeldKinds; ++index) {
    for (const auto& [holder, account] : pools_[index].accounts) {
      all.push_back({holder, rules_[index].name, account.count,
                     LimitOf(rules_[index], pools_[index], account, account.size / account.count)});
    }
  }
  return all;
}

void Holdings::CountRefusal(const std::string& holder) {
  MutexLock lock(&mutex_);
  ++refusals_[holder.starts_with("host:") ? "anonymous" : holder];
}

std::map<std::string, uint64_t> Holdings::refusals() const {
  MutexLock lock(&mutex_);
  return refusals_;
}

}  // namespace kvd::admission
