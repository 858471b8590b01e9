#include "server/request/txn/turns.h"

#include "proto/foundation/base/fault_point.h"

namespace kvd::service {
namespace {

// From when a read is answered to when the key is written; then its client may be gone.
constexpr Duration kTurn = milliseconds(10);

}  // namespace

void Turns::Await(const std::string& key, Duration tried, std::function<void()> begin) {
  KVD_FAULT_POINT(kTakesTurn);
  bool free = !keys_.contains(key);
  keys_[key].waiting.emplace(std::pair(loop_->Now() - tried, ++next_), std::move(begin));
  if (free) Next(key);
}

void Turns::End(const std::string& key) {
  if (keys_.contains(key)) Next(key);
}

void Turns::EndAll() {
  std::map<std::string, Key> keys;
  keys.swap(keys_);
  for (auto& [key, turns] : keys) {
    for (auto& [began, begin] : turns.waiting) begin();
  }
}

void Turns::Next(const std::string& key) {
  auto found = keys_.find(key);
  found->second.timer.reset();
  auto& waiting = found->second.waiting;
  if (waiting.empty()) {
    keys_.erase(found);
    return;
  }
  auto begin = std::move(waiting.begin()->second);
  waiting.erase(waiting.begin());
  uint64_t turn = ++next_;
  found->second.turn = turn;
  found->second.timer = loop_->After(kTurn, [this, key, turn] {
    // The turn may have ended just now, with its timer due already.
    auto now = keys_.find(key);
    if (now != keys_.end() && now->second.turn == turn) Next(key);
  });
  begin();
}

}  // namespace kvd::service
