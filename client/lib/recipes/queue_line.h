// One worker's view of the line in which the workers of a queue divide its free items. The line
// only saves work: the claim's transaction alone decides who has an item.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "client/lib/recipes/entries.h"

namespace kvd::recipes {

// The Unix time in microseconds, but above all earlier results of this process: threads that enter
// a line in the same microsecond would replace each other's waiter. Thread-safe.
uint64_t NextWaiterNumber();

class QueueLine {
 public:
  QueueLine(Client* client, std::string prefix) : client_(client), prefix_(std::move(prefix)) {}

  // This worker's waiter; empty while it has none.
  const std::string& key() const { return key_; }
  bool may_enter() const { return key_.empty() && !ignored_; }
  const std::vector<Entry>& ahead() const { return ahead_; }
  uint64_t timestamp() const { return timestamp_; }
  // The number of items that the waiters ahead want.
  uint64_t WantedAhead() const;
  // The waiter whose departure ends this worker's wait. Requires: a waiter is ahead.
  const Entry& Watched() const;

  absl::Status Read();
  // Ignores the line if a quota or a permission refuses the waiter.
  absl::Status Enter(uint64_t lease, uint64_t count);
  // From now on, no waiter is ahead.
  void Ignore();
  // Removes the waiters ahead that leave this item unclaimed. `round`: the time that this worker
  // has needed for its reads, which shows how slow the others may be.
  absl::Status EvictStalled(const Entry& first_free, Clock::duration round);

 private:
  Client* const client_;
  const std::string prefix_;
  std::string key_;
  bool ignored_ = false;
  std::vector<Entry> ahead_;
  uint64_t timestamp_ = 0;
  Clock::time_point timestamp_read_at_;  // for the first time
};

}  // namespace kvd::recipes
