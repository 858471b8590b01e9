// Paces the watches that retry after an error of a group. Without it, thousands of them keep the
// loop so busy that the group cannot elect a leader. Lives on one loop.
//
// A few watches of each queue retry per interval. Each one that succeeds passes its turn on, so the
// queue empties quickly when the group is available again.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::watch {

class WatchRetries {
 public:
  // The group and the owner. Watches of other groups or owners do not delay each other.
  using QueueId = std::pair<GroupId, uint64_t>;

  static constexpr Duration kInterval = milliseconds(20);
  static constexpr int kTurnsPerInterval = 4;

  explicit WatchRetries(Loop* loop) : loop_(loop) {}

  // Runs `retry` in a later task of the loop, unless the result is destroyed first.
  [[nodiscard]] std::shared_ptr<void> Await(QueueId id, Task retry);
  // Gives the next watch of the queue a turn, after the current task of the loop.
  void PassTurn(QueueId id);

 private:
  struct Queue {
    std::deque<std::weak_ptr<Task>> retries;
    std::unique_ptr<Timer> timer;
  };

  void OnInterval(QueueId id);
  // Returns false if no watch is waiting.
  bool RunNext(QueueId id);

  Loop* const loop_;
  std::map<QueueId, Queue> queues_;
  Lifetime lifetime_;
};

}  // namespace kvd::watch
