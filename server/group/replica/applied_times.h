// By when a replica had applied everything up to which timestamp. So a key's newest version tells
// for how long the key has not changed, whatever its leader's clock showed. In memory.
#pragma once

#include <algorithm>
#include <deque>

#include "proto/foundation/runtime/time.h"
#include "proto/types/timestamp.h"

namespace kvd::shard {

class AppliedTimes {
 public:
  // Everything up to `clock` is applied. Neither argument goes back.
  void Note(MonotonicTime now, Timestamp clock) {
    // The last one may be moved on, as long as it is not too far from the one before it.
    size_t size = times_.size();
    if (size >= 2 && now - times_[size - 2].at < kApart) {
      times_.back() = {now, clock};
      return;
    }
    times_.push_back({now, clock});
    if (times_.size() > kMost) times_.pop_front();
  }
  // A version with this timestamp comes only now. 0: none does.
  void NoteLate(Timestamp at) {
    while (at && !times_.empty() && times_.back().clock >= at) times_.pop_back();
  }
  void Clear() { times_.clear(); }

  // How long everything up to `upto` has been applied, at least; 0: not known.
  Duration Since(Timestamp upto, MonotonicTime now) const {
    auto first = std::partition_point(times_.begin(), times_.end(),
                                      [upto](const Time& time) { return time.clock < upto; });
    return first == times_.end() ? Duration::zero() : now - first->at;
  }

 private:
  static constexpr Duration kApart = milliseconds(1);
  static constexpr size_t kMost = 1024;

  struct Time {
    MonotonicTime at;
    Timestamp clock;
  };
  std::deque<Time> times_;
};

}  // namespace kvd::shard
