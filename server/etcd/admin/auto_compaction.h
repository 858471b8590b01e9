// When etcd's keyspace is compacted without a client asking for it, by etcd's rules. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <utility>

#include "proto/foundation/runtime/time.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::etcd {

// As etcd's --auto-compaction-mode and --auto-compaction-retention. Both 0: no compaction.
struct AutoCompaction {
  Duration period{0};     // history is kept for so long; compacts as often, at least each hour
  int64_t revisions = 0;  // so many are kept; compacts every five minutes

  // The keyspace's own rule, or else this one.
  AutoCompaction With(const KeyspaceCompaction& own) const {
    auto retained = static_cast<int64_t>(own.retained);
    if (own.unit == KeyspaceCompaction::Unit::kSeconds)
      return {.period = std::chrono::seconds(retained)};
    return own.unit == KeyspaceCompaction::Unit::kRevisions ? AutoCompaction{.revisions = retained}
                                                            : *this;
  }
  bool operator==(const AutoCompaction&) const = default;
};

class CompactionSchedule {
 public:
  explicit CompactionSchedule(const AutoCompaction& rule) : rule_(rule) {}

  void SetRule(const AutoCompaction& rule) {
    if (std::exchange(rule_, rule) != rule) next_ = kLongAgo;
  }

  // Notes the keyspace's revision, and gives the one to compact to now; 0: none.
  int64_t Due(int64_t revision, MonotonicTime now) {
    constexpr int kSamplesPerInterval = 10;
    bool periodic = rule_.period > Duration::zero();
    Duration interval = periodic ? std::min<Duration>(rule_.period, std::chrono::hours(1))
                                 : std::chrono::minutes(5);
    int64_t due = rule_.revisions > 0 ? revision - rule_.revisions : 0;
    if (periodic) {
      if (seen_.empty() || now >= seen_.back().first + interval / kSamplesPerInterval)
        seen_.emplace_back(now, revision);
      while (seen_.size() > 1 && seen_[1].first + rule_.period <= now) seen_.pop_front();
      if (seen_[0].first + rule_.period <= now) due = seen_[0].second;
    }
    if (due <= 0 || now < next_) return 0;
    next_ = now + interval;
    return due;
  }

 private:
  AutoCompaction rule_;
  MonotonicTime next_ = kLongAgo;
  std::deque<std::pair<MonotonicTime, int64_t>> seen_;
};

}  // namespace kvd::etcd
