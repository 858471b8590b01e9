// The read sets of starving transactions, which younger writes must not change for a moment. A
// reservation only delays writes: conditions still decide every commit. Lives on the dispatcher's
// loop.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kvd/v1/kv.pb.h"
#include "proto/foundation/runtime/loop.h"
#include "server/group/state/command.h"

namespace kvd::service {

class Reservations {
 public:
  explicit Reservations(const Loop* loop) : loop_(loop) {}

  bool empty() const { return entries_.empty(); }
  // Replaces the transaction's earlier reservation in the group.
  void Add(GroupId group, const v1::Reservation& reservation,
           const std::vector<shard::Condition>& conditions);
  bool Remove(GroupId group, uint64_t id) { return entries_.erase({id, group}) != 0; }
  // The time until which a write of the key should wait; kLongAgo if it need not. `id`: of the
  // write's own reservation, or 0.
  MonotonicTime ReservedUntil(GroupId group, const std::string& key, uint64_t id);

 private:
  struct Entry {
    MonotonicTime until;
    std::vector<std::string> keys;  // sorted
    std::vector<KeyRange> ranges;
  };

  void DropExpired();

  const Loop* const loop_;
  std::map<std::pair<uint64_t, GroupId>, Entry> entries_;  // the oldest transaction first
};

}  // namespace kvd::service
