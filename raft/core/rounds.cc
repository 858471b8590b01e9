#include "raft/core/rounds.h"

#include <algorithm>
#include <utility>

namespace kvd::raft {

void Rounds::LimitRate(uint64_t bytes_per_second) {
  rate_ = bytes_per_second;
  if (rate_ == 0) paid_until_ = kLongAgo;
}

void Rounds::Restart(Index last) {
  LimitRate(0);
  released_ = last;
  held_bytes_ = 0;
  commands_ = held_commands_ = 0;
  gather_end_ = next_round_ = kLongAgo;
  timed_ = Index();
  fastest_ = Duration::max();
  queueing_ = Duration::zero();
}

void Rounds::Appended(size_t bytes, bool command) {
  held_bytes_ += bytes;
  ++held_commands_;
  if (command) return;
  held_bytes_ += options_.bytes_max;
  paid_until_ = kLongAgo;
}

void Rounds::Committed(Index commit, MonotonicTime now) {
  if (timed_ && commit >= timed_) {
    timed_ = Index();
    Duration took = now - timed_since_;
    fastest_ = std::min(fastest_, took);
    queueing_ += (std::min(took - fastest_, options_.extension_max) - queueing_) / 4;
  }
  if (options_.bytes_max == 0 || commit < released_ || commands_ >= options_.gather_commands_max)
    return;
  bool several = commands_ >= options_.gather_commands_min;
  // On a congested store, all groups with concurrent commands wait for each other.
  bool congested = queueing_ >= options_.gather_max;
  bool gathers = congested ? commands_ + held_commands_ > 1 : several && held_commands_ > 0;
  if (!gathers) return;
  gather_end_ = now + options_.gather_max + queueing_;
  // Not all clients are expected back: one that has finished would delay the others. A small round
  // may be that of a single transaction.
  gather_commands_ = held_commands_ + (several ? commands_ * 3 / 4 : 0);
}

std::optional<GatherState> Rounds::Gathering() const {
  if (gather_end_ == kLongAgo) return std::nullopt;
  return GatherState{static_cast<int64_t>(gather_commands_) - static_cast<int64_t>(held_commands_),
                     gather_end_};
}

bool Rounds::Hold(Index stable, Index commit, MonotonicTime now) const {
  if (now < paid_until_) return true;
  if (held_bytes_ >= options_.bytes_max) return false;
  if (stable < released_ || now < next_round_) return true;
  if (commit < released_) {
    // A round of many commands takes longer on busy replicas, and a second one would slow it more.
    int64_t waits = std::clamp<int64_t>(static_cast<int64_t>(commands_) / 4, 1, 4);
    return now < released_at_ + waits * options_.commit_wait_max + queueing_;
  }
  return now < gather_end_;
}

void Rounds::Release(Index last, MonotonicTime now) {
  if (held_commands_ > 0) {
    commands_ = std::exchange(held_commands_, 0);
    released_at_ = now;
    if (!timed_) {
      timed_ = last;
      timed_since_ = now;
    }
    if (rate_ != 0) {
      // The credit lets small rounds below the limit pass without a timer.
      paid_until_ = std::max(paid_until_, now - milliseconds(10)) +
                    std::chrono::microseconds(std::min(held_bytes_, rate_) * 1'000'000 / rate_);
    }
    gather_end_ = next_round_ = kLongAgo;
    if (options_.interval > Duration::zero() && commands_ >= options_.gather_commands_min)
      next_round_ = now + std::min<Duration>(options_.interval, milliseconds(commands_));
  }
  released_ = last;
  held_bytes_ = 0;
}

}  // namespace kvd::raft
