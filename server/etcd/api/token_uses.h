// As in etcd, each use of a token on a store renews it there. Thread-safe.
#pragma once

#include <map>
#include <string>

#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::etcd {

class TokenUses {
 public:
  static constexpr Duration kIdleTimeMax = std::chrono::minutes(15);

  // The time at which the token has to be valid: that of its first use, if it is still in use.
  MonotonicTime CheckedAt(const std::string& token, MonotonicTime now) {
    MutexLock lock(&mutex_);
    auto use = uses_.find(token);
    return use != uses_.end() && now < use->second.last + kIdleTimeMax ? use->second.first : now;
  }

  // Requires: the token was valid at CheckedAt.
  void Renew(const std::string& token, MonotonicTime now) {
    MutexLock lock(&mutex_);
    uses_.try_emplace(token, Use{now, now}).first->second.last = now;
    if (now < next_sweep_) return;
    next_sweep_ = now + kIdleTimeMax;
    std::erase_if(uses_, [now](const auto& use) { return now >= use.second.last + kIdleTimeMax; });
  }

 private:
  struct Use {
    MonotonicTime first;
    MonotonicTime last;
  };

  Mutex mutex_;
  std::map<std::string, Use> uses_ ABSL_GUARDED_BY(mutex_);
  MonotonicTime next_sweep_ ABSL_GUARDED_BY(mutex_) = kLongAgo;
};

}  // namespace kvd::etcd
