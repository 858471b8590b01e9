#include "server/request/txn/lock_queue.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"

namespace kvd::service {
namespace {

bool WritesInRange(const LockClaim& claim, const KeyRange& range) {
  auto it = claim.keys.lower_bound(range.start);
  for (; it != claim.keys.end() && range.Contains(it->first); ++it) {
    if (it->second) return true;
  }
  return false;
}

}  // namespace

void LockClaim::Add(const shard::Command& command) {
  for (const shard::Condition& condition : command.conditions) {
    if (condition.on_range()) {
      ranges.push_back(condition.range());
    } else {
      keys.try_emplace(condition.key, false);
    }
  }
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const shard::Operation& operation : *operations) keys[operation.key] = true;
  }
}

LockQueue::Ticket LockQueue::Enqueue(LockClaim claim, uint32_t priority,
                                     std::function<void()> granted) {
  Ticket ticket = ++last_ticket_;
  Entry& entry = entries_[ticket];
  entry.claim = std::move(claim);
  entry.position = {(uint64_t{1} << 32) - priority, ticket};
  entry.granted = std::move(granted);
  Place(entry);
  return ticket;
}

void LockQueue::Release(Ticket ticket) {
  if (ticket == 0) return;
  auto released = entries_.extract(ticket);
  KVD_CHECK(!released.empty());
  Unindex(released.mapped());
  for (Ticket waiter : released.mapped().waiters) {
    auto it = entries_.find(waiter);
    if (it == entries_.end()) continue;
    KVD_CHECK(!IsGranted(waiter));
    Unindex(it->second);
    Place(it->second);
    if (IsGranted(waiter)) it->second.granted();
  }
}

void LockQueue::Place(Entry& entry) {
  if (Ticket blocker = BlockerOf(entry.claim, entry.position)) {
    entries_.at(blocker).waiters.push_back(entry.position.second);
  } else {
    entry.position.first = 0;
  }
  for (const auto& [key, written] : entry.claim.keys)
    uses_.emplace(Use(key, written, entry.claim.single_entry), entry.position);
  if (!entry.claim.ranges.empty()) with_ranges_.insert(entry.position);
}

void LockQueue::Unindex(const Entry& entry) {
  for (const auto& [key, written] : entry.claim.keys)
    uses_.erase({Use(key, written, entry.claim.single_entry), entry.position});
  with_ranges_.erase(entry.position);
}

LockQueue::Ticket LockQueue::BlockerOf(const LockClaim& claim, Position position) const {
  Position last = LastRangeConflict(claim, position);
  for (const auto& [key, written] : claim.keys) {
    auto first = uses_.lower_bound({Use(key, false, false), Position()});
    if (first == uses_.end() || std::get<0>(first->first) != key) continue;
    for (bool single_entry : {false, true}) {
      if (single_entry && claim.single_entry) continue;
      last = std::max(last, LastUseBefore(Use(key, true, single_entry), position));
      if (written) last = std::max(last, LastUseBefore(Use(key, false, single_entry), position));
    }
  }
  return last.second;
}

LockQueue::Position LockQueue::LastUseBefore(const Use& use, Position position) const {
  auto it = uses_.lower_bound({use, position});
  return it != uses_.begin() && std::prev(it)->first == use ? std::prev(it)->second : Position();
}

LockQueue::Position LockQueue::LastRangeConflict(const LockClaim& claim, Position position) const {
  Position last;
  for (const KeyRange& range : claim.ranges) {
    auto it = uses_.lower_bound({Use(range.start, false, false), Position()});
    for (; it != uses_.end() && range.Contains(std::get<0>(it->first)); ++it) {
      const auto& [key, written, single_entry] = it->first;
      if (written && !(single_entry && claim.single_entry) && it->second < position)
        last = std::max(last, it->second);
    }
  }
  auto conflicts = [&claim](const KeyRange& range) { return WritesInRange(claim, range); };
  for (auto it = with_ranges_.lower_bound(position); it != with_ranges_.begin();) {
    const LockClaim& other = entries_.at((--it)->second).claim;
    if (other.single_entry && claim.single_entry) continue;
    if (std::any_of(other.ranges.begin(), other.ranges.end(), conflicts))
      return std::max(last, *it);
  }
  return last;
}

}  // namespace kvd::service
