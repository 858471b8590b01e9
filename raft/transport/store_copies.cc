#include "raft/transport/store_copies.h"

#include <algorithm>

namespace kvd::raft {

bool StoreCopies::Admit(StoreId store, uint64_t count_at_start, uint64_t life, MonotonicTime now) {
  Known& known = known_[store];
  bool runs = known.life != 0 && now - known.heard_at < kLifeSilenceMax;
  if (life != known.life && (count_at_start < known.log_count || runs)) {
    if (known.refused != life) {
      known.refused = life;
      known.refused_at = now;
    }
    return false;
  }
  // After a pause of this process, the last messages of an ended one arrive arbitrarily late.
  if (!runs) known.refused_at = now;
  known.life = life;
  known.heard_at = now;
  known.log_count = std::max(known.log_count, count_at_start);
  return true;
}

void StoreCopies::Confirm(std::set<StoreId> silent) {
  // A store that was released stays so.
  if (held_) std::erase_if(silent, [this](StoreId store) { return !held_->contains(store); });
  held_ = std::move(silent);
  if (!held_->empty()) return;
  on_held_ = nullptr;
  held_.reset();
}

bool StoreCopies::HoldsBack(StoreId from) {
  auto holds = [&] { return on_held_ != nullptr && (!held_ || held_->contains(from)); };
  if (!holds()) return false;
  std::function<void()> on_held = on_held_;  // it may end the hold
  on_held();
  return holds();
}

void StoreCopies::Raise(StoreId store, uint64_t log_count) {
  Known& known = known_[store];
  known.log_count = std::max(known.log_count, log_count);
}

void StoreCopies::Ended(StoreId store, uint64_t life) {
  auto it = known_.find(store);
  if (it != known_.end() && it->second.life == life) it->second.heard_at = kLongAgo;
}

uint64_t StoreCopies::CountOf(StoreId store) const {
  auto it = known_.find(store);
  return it == known_.end() ? 0 : it->second.log_count;
}

uint64_t StoreCopies::RunsBeside(StoreId store, uint64_t life) const {
  auto it = known_.find(store);
  if (it == known_.end() || it->second.refused != life) return 0;
  const Known& known = it->second;
  return known.heard_at > known.refused_at + kLateMessagesMax ? known.life : 0;
}

std::map<StoreId, StoreCopies::LastHeard> StoreCopies::All() const {
  return {known_.begin(), known_.end()};
}

void StoreCopies::Remember(const std::map<StoreId, LastHeard>& heard) {
  for (const auto& [store, last] : heard) static_cast<LastHeard&>(known_[store]) = last;
}

}  // namespace kvd::raft
