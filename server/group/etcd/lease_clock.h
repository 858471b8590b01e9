// When etcd's leases end, as the group's leader counts it in memory. A keep-alive writes nothing,
// so each new leader gives every lease its whole time again. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/time.h"
#include "server/group/etcd/keyspace.h"

namespace kvd::etcd {

class LeaseClock {
 public:
  // Clients need time to find a new leader.
  static constexpr Duration kNewLeaderGrace = std::chrono::seconds(1);

  // The term that it counts for; 0: none.
  Term term() const { return term_; }
  void Restart(Term term, const Keyspace& keyspace, MonotonicTime now) {
    *this = LeaseClock();
    term_ = term;
    for (const auto& [id, lease] : keyspace.leases) Set(id, lease.ttl_s, now + kNewLeaderGrace);
  }

  // The lease ends so many seconds from now.
  void Set(int64_t id, int64_t ttl_s, MonotonicTime now) {
    Forget(id);
    MonotonicTime end = now + std::chrono::seconds(ttl_s);
    ends_[id] = end;
    order_.emplace(end, id);
  }
  void Forget(int64_t id) {
    auto end = ends_.find(id);
    if (end == ends_.end()) return;
    order_.erase({end->second, id});
    ends_.erase(end);
  }
  // Zero once it has ended.
  Duration Left(int64_t id, MonotonicTime now) const {
    auto end = ends_.find(id);
    return end == ends_.end() || end->second <= now ? Duration::zero() : end->second - now;
  }
  // Forgets a lease that has ended, if there is one: nobody can keep it alive any more.
  std::optional<int64_t> TakeEnded(MonotonicTime now) {
    if (order_.empty() || order_.begin()->first > now) return std::nullopt;
    int64_t id = order_.begin()->second;
    Forget(id);
    return id;
  }

 private:
  Term term_;
  std::map<int64_t, MonotonicTime> ends_;
  std::set<std::pair<MonotonicTime, int64_t>> order_;
};

}  // namespace kvd::etcd
