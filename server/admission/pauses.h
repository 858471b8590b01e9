// Decides how long a busy owner must leave a loop to lighter ones. Pure.
//
// A request needs several passes of the loop, mostly outside of any turn. A fair order of turns
// alone would delay each pass by a busy owner's turn. Owners with a similar load do not pause for
// each other, because that would only leave the loop idle.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "proto/foundation/runtime/time.h"

namespace kvd::admission {

class Pauses {
 public:
  // The length of a turn on a shared loop.
  static constexpr Duration kSharedTurn = std::chrono::microseconds(100);

  // One for each owner.
  struct Account {
    // Its recent time on the loop, which is halved in each period of 134 ms.
    Duration LoadAt(MonotonicTime now) const {
      return Duration(load.count() >> std::clamp<int64_t>(PeriodOf(now) - period, 0, 63));
    }
    void AddLoad(Duration more, MonotonicTime now) {
      load = LoadAt(now) + more;
      period = PeriodOf(now);
    }

    Duration load{};
    int64_t period = 0;
    MonotonicTime present_until = kLongAgo;
    MonotonicTime paused_until = kLongAgo;
    // Of large writes. It falls slowly, so that flushes and compactions catch up after a slow one.
    Duration write_latency{};
  };

  struct Turn {
    uint64_t owner = 0;  // its ID
    MonotonicTime began;
    Duration took{};
    size_t requests = 0;
    size_t large_bytes = 0;  // of large writes
    size_t waiting = 0;      // tasks of the owner, after the turn
    bool has_backlog = false;
  };

  // Whether an owner with much less load is using the loop.
  bool IsShared(uint64_t owner, const Account& account, MonotonicTime now) const {
    return owner != lightest_owner_ && now < lightest_.present_until &&
           2 * account.LoadAt(now) > 3 * lightest_.LoadAt(now);
  }
  void EndTurn(const Turn& turn, Account* account);
  // Much of a large response is read, encrypted and written outside of any turn.
  static void AddResponse(size_t bytes, bool pauses, MonotonicTime now, Account* account);
  // For a large write on a shared loop, which has delayed the others for its whole latency.
  static void AddWrite(Duration latency, MonotonicTime now, Account* account);

 private:
  static int64_t PeriodOf(MonotonicTime time) { return (time - MonotonicTime()).count() >> 27; }

  uint64_t lightest_owner_ = 0;
  Account lightest_;                           // as of its last turn
  MonotonicTime saturating_until_ = kLongAgo;  // it would use more of the loop
};

}  // namespace kvd::admission
