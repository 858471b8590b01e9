#include "server/request/txn/reservations.h"

#include <algorithm>

#include "proto/items/reservation.h"

namespace kvd::service {

void Reservations::Add(GroupId group, const v1::Reservation& reservation,
                       const std::vector<shard::Condition>& conditions) {
  // Every write is compared with each of them. Younger transactions get their turn later.
  constexpr size_t kEntriesMax = 16;
  if (reservation.duration_ms() == 0) return;
  DropExpired();
  Entry entry;
  entry.until =
      loop_->Now() + milliseconds(std::min(reservation.duration_ms(), kReservationMillisMax));
  for (const shard::Condition& condition : conditions) {
    if (condition.on_range()) {
      entry.ranges.push_back(condition.range());
    } else {
      entry.keys.push_back(condition.key);
    }
  }
  std::sort(entry.keys.begin(), entry.keys.end());
  entries_[{reservation.id(), group}] = std::move(entry);
  if (entries_.size() > kEntriesMax) entries_.erase(std::prev(entries_.end()));
}

MonotonicTime Reservations::ReservedUntil(GroupId group, const std::string& key, uint64_t id) {
  if (entries_.empty()) return kLongAgo;
  DropExpired();
  for (const auto& [owner, entry] : entries_) {
    if (id != 0 && owner.first >= id) break;
    if (owner.second != group) continue;
    auto contains = [&key](const KeyRange& range) { return range.Contains(key); };
    if (std::binary_search(entry.keys.begin(), entry.keys.end(), key) ||
        std::any_of(entry.ranges.begin(), entry.ranges.end(), contains))
      return entry.until;
  }
  return kLongAgo;
}

void Reservations::DropExpired() {
  MonotonicTime now = loop_->Now();
  std::erase_if(entries_, [now](const auto& entry) { return entry.second.until <= now; });
}

}  // namespace kvd::service
