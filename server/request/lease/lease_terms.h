// Until when each lease lasts. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/time.h"

namespace kvd::lease {

class LeaseTerms {
 public:
  struct Lease {
    uint64_t ttl_ms = 0;
    MonotonicTime until;
    bool ends = false;  // it is being deleted
    std::string owner;  // empty: none
  };

  const std::map<uint64_t, Lease>& all() const { return leases_; }
  // Null if there is none, or it is being deleted.
  const Lease* Find(uint64_t id) const {
    auto found = leases_.find(id);
    return found == leases_.end() || found->second.ends ? nullptr : &found->second;
  }
  // Begins a lease, or gives it its whole time again.
  void Begin(uint64_t id, uint64_t ttl_ms, MonotonicTime now) {
    const auto [entry, added] = leases_.try_emplace(id);
    if (added) ++owned_[""];
    Lease& lease = entry->second;
    order_.erase({lease.until, id});
    lease.ttl_ms = ttl_ms;
    lease.until = now + milliseconds(ttl_ms);
    lease.ends = false;
    order_.insert({lease.until, id});
  }
  // Does nothing if there is no such lease.
  void SetOwner(uint64_t id, const std::string& owner) {
    auto found = leases_.find(id);
    if (found == leases_.end()) return;
    std::string before = std::exchange(found->second.owner, owner);
    ++owned_[owner];
    if (--owned_[before] == 0) owned_.erase(before);
  }
  // The numbers of leases by owner; those without one have the empty name.
  const std::map<std::string, size_t>& counts() const { return owned_; }
  size_t OwnedBy(const std::string& user) const {
    auto found = owned_.find(user);
    return found == owned_.end() ? 0 : found->second;
  }
  // It is neither due nor found any more.
  void End(uint64_t id) {
    auto found = leases_.find(id);
    if (found == leases_.end()) return;
    order_.erase({found->second.until, id});
    found->second.ends = true;
  }
  void Forget(uint64_t id) {
    End(id);
    const auto lease = leases_.extract(id);
    if (lease && --owned_[lease.mapped().owner] == 0) owned_.erase(lease.mapped().owner);
  }
  void Clear() {
    leases_.clear();
    owned_.clear();
    order_.clear();
  }
  // When the next one ends.
  std::optional<MonotonicTime> Next() const {
    if (order_.empty()) return std::nullopt;
    return order_.begin()->first;
  }
  // Those whose time is over, the longest first.
  std::vector<uint64_t> Due(MonotonicTime now, size_t most) const {
    std::vector<uint64_t> due;
    for (const auto& [until, id] : order_) {
      if (until > now || due.size() == most) break;
      due.push_back(id);
    }
    return due;
  }

 private:
  std::map<uint64_t, Lease> leases_;
  std::map<std::string, size_t> owned_;                 // number of leases by owner
  std::set<std::pair<MonotonicTime, uint64_t>> order_;  // of those that are not being deleted
};

}  // namespace kvd::lease
