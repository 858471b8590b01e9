// Makes Abseil's timed waits independent of the wall clock, in a program that links this file.
//
// gRPC's timers wait until a time of the wall clock. If the clock is set back by an hour, no
// deadline, keepalive or reconnection occurs for an hour. Abseil lets a program replace its wait on
// a thread's semaphore (AbslInternalPerThreadSemWait is weak); this one waits for the remaining
// time by the monotonic clock.
//
// An expired wait must not become a wait until the present: the kernel would sleep for the timer
// slack, 50 us. With several loops, each poll of an empty completion queue is such a wait.
//
// The file uses Abseil's internals. The build leaves it out if it does not compile and link.
#include <time.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>

#include "absl/synchronization/internal/futex.h"
#include "absl/synchronization/internal/per_thread_sem.h"
#include "absl/synchronization/internal/waiter.h"
#include "absl/time/time.h"

#ifdef KVD_STEADY_WAIT_CHECK
int main() { return 0; }
#endif

#if ABSL_LTS_RELEASE_VERSION >= 20230802

// Abseil waits by the monotonic clock if the timeout is a duration.
extern "C" bool ABSL_INTERNAL_C_SYMBOL(AbslInternalPerThreadSemWait)(
    absl::synchronization_internal::KernelTimeout timeout) {
  namespace internal = absl::synchronization_internal;
  if (timeout.has_timeout() && timeout.is_absolute_timeout()) {
    auto left = absl::FromChrono(timeout.ToChronoTimePoint() - std::chrono::system_clock::now());
    timeout = left > absl::ZeroDuration() ? internal::KernelTimeout(left)
                                          : internal::KernelTimeout(absl::UnixEpoch());
  }
  return internal::Waiter::GetWaiter(internal::GetOrCreateCurrentThreadIdentity())->Wait(timeout);
}

#else

// The semaphore is Abseil's: a count that its own Post raises and wakes by.
static_assert(ABSL_WAITER_MODE == ABSL_WAITER_MODE_FUTEX);
static_assert(sizeof(absl::synchronization_internal::Waiter) == sizeof(std::atomic<int32_t>));

namespace {

constexpr int64_t kNanosPerSecond = 1'000'000'000;

int64_t NanosOf(const timespec& t) { return t.tv_sec * kNanosPerSecond + t.tv_nsec; }

int64_t Now(clockid_t clock) {
  timespec now;
  clock_gettime(clock, &now);
  return NanosOf(now);
}

timespec SteadyTimeIn(int64_t nanos) {
  int64_t end = Now(CLOCK_MONOTONIC) + nanos;
  return {end / kNanosPerSecond, end % kNanosPerSecond};
}

}  // namespace

extern "C" bool ABSL_INTERNAL_C_SYMBOL(AbslInternalPerThreadSemWait)(
    absl::synchronization_internal::KernelTimeout timeout) {
  using absl::synchronization_internal::Futex;
  auto* identity = absl::synchronization_internal::GetOrCreateCurrentThreadIdentity();
  auto* count = reinterpret_cast<std::atomic<int32_t>*>(identity->waiter_state.data);
  bool timed = timeout.has_timeout();
  int64_t left = timed ? NanosOf(timeout.MakeAbsTimespec()) - Now(CLOCK_REALTIME) : 0;
  timespec end = left > 0 ? SteadyTimeIn(left) : timespec();
  while (true) {
    int32_t posted = count->load(std::memory_order_relaxed);
    while (posted != 0) {
      if (count->compare_exchange_weak(posted, posted - 1, std::memory_order_acquire,
                                       std::memory_order_relaxed))
        return true;
    }
    if (timed && left <= 0) return false;
    constexpr auto kAny = static_cast<int32_t>(FUTEX_BITSET_MATCH_ANY);
    int error = Futex::WaitBitsetAbsoluteTimeout(count, 0, kAny, timed ? &end : nullptr);
    if (error == -ETIMEDOUT) return false;
  }
}

#endif
