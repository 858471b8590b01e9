// As in etcd, each use of a token on a store renews it there. Thread-safe.
#pragma once

#include <map>
#include <string>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::etcd {

class TokenUses {
 public:
  void set_idle_time_max(Duration time) {
    MutexLock lock(&mutex_);
    idle_time_max_ = time;
  }

  // The time at which the token has to be valid: that of its first use, if it is still in use.
  MonotonicTime CheckedAt(const std::string& token, MonotonicTime now) {
    MutexLock lock(&mutex_);
    auto use = uses_.find(token);
    return use != uses_.end() && now < use->second.last + idle_time_max_ ? use->second.first : now;
  }

  // Requires: the token was valid at CheckedAt.
  void Renew(const std::string& token, MonotonicTime now) {
    MutexLock lock(&mutex_);
    uses_.try_emplace(token, Use{now, now}).first->second.last = now;
    if (now < next_sweep_) return;
    next_sweep_ = now + idle_time_max_;
    std::erase_if(uses_, [before = now - idle_time_max_](const auto& use) {
      return use.second.last <= before;
    });
  }

 private:
  struct Use {
    MonotonicTime first;
    MonotonicTime last;
  };

  Mutex mutex_;
  std::map<std::string, Use> uses_ ABSL_GUARDED_BY(mutex_);
  Duration idle_time_max_ ABSL_GUARDED_BY(mutex_) = std::chrono::seconds(kTokenSecondsDefault);
  MonotonicTime next_sweep_ ABSL_GUARDED_BY(mutex_) = kLongAgo;
};

}  // namespace kvd::etcd
