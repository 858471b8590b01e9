// Orders conflicting writes in memory, so that they reach the replicated locks one after the other
// instead of failing there. Correctness never depends on it. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "server/group/state/command.h"

namespace kvd::service {

struct LockClaim {
  // Adds the keys of the command's conditions and operations.
  void Add(const shard::Command& command);

  std::map<std::string, bool> keys;  // true: written
  std::vector<KeyRange> ranges;      // read
  // The write takes effect in one log entry. Two such claims never conflict.
  bool single_entry = false;
};

class LockQueue {
 public:
  using Ticket = uint64_t;  // 0: none

  // A claim is granted as a whole, when no conflicting one is granted or is ahead of it. A higher
  // `priority` goes ahead. Unless it is granted at once, a later Release calls `granted`, which
  // must not use the queue.
  Ticket Enqueue(LockClaim claim, uint32_t priority, std::function<void()> granted);
  bool IsGranted(Ticket ticket) const { return entries_.at(ticket).position.first == 0; }
  // Whether a claim would be granted at once.
  bool IsFree(const LockClaim& claim) const { return BlockerOf(claim, {~uint64_t{0}, 0}) == 0; }
  bool HasWaiters(Ticket ticket) const { return !entries_.at(ticket).waiters.empty(); }
  // Of a granted or a waiting claim. Ignores 0.
  void Release(Ticket ticket);

 private:
  // The rank, which is 0 once the claim is granted, and the ticket.
  using Position = std::pair<uint64_t, Ticket>;
  // A key, whether it is written, and LockClaim::single_entry.
  using Use = std::tuple<std::string_view, bool, bool>;
  struct Entry {
    LockClaim claim;
    Position position;
    std::function<void()> granted;
    std::vector<Ticket> waiters;  // to be examined when this one is released
  };

  // The last conflicting claim before the position. Waiting for the last one makes each release
  // wake one claim of a long queue, not all.
  Ticket BlockerOf(const LockClaim& claim, Position position) const;
  Position LastUseBefore(const Use& use, Position position) const;
  Position LastRangeConflict(const LockClaim& claim, Position position) const;
  // Grants the claim, or makes it wait for its blocker. Requires: it is not indexed.
  void Place(Entry& entry);
  void Unindex(const Entry& entry);

  std::map<Ticket, Entry> entries_;
  std::set<std::pair<Use, Position>> uses_;
  std::set<Position> with_ranges_;
  Ticket last_ticket_ = 0;
};

}  // namespace kvd::service
