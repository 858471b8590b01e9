// Lets requests overtake a long computation on the same processor. A low priority is not enough:
// Linux can let a running thread finish its time slice, of several milliseconds, at any priority.
#pragma once

#include <algorithm>
#include <chrono>
#include <thread>

namespace kvd {

// Call it every few microseconds of background work, without holding a lock. It yields at most
// every 50 microseconds. On a saturated machine it yields at most three quarters of the thread's
// time, so the work is not starved.
inline void YieldToRequests() {
  using Clock = std::chrono::steady_clock;
  constexpr Clock::duration kInterval = std::chrono::microseconds(50);
  constexpr Clock::duration kCreditMax = std::chrono::milliseconds(50);
  thread_local Clock::time_point resumed;
  thread_local Clock::duration credit{};  // the time that may still be yielded
  const Clock::time_point now = Clock::now();
  if (now - resumed < kInterval) return;
  credit = std::min(credit + 3 * (now - resumed), kCreditMax);
  if (credit > Clock::duration::zero()) std::this_thread::yield();
  resumed = Clock::now();
  credit -= resumed - now;
}

// For loops whose steps are too short to read the clock in each.
inline void YieldToRequestsEvery(unsigned steps) {
  thread_local unsigned count = 0;
  if (++count % steps == 0) YieldToRequests();
}

}  // namespace kvd
