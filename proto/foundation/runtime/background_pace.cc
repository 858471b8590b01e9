#include "proto/foundation/runtime/background_pace.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdint>
#include <ctime>
#include <thread>

namespace kvd {
namespace {

// A thread preempts those with a longer time slice. The default slice is at most 3 ms.
constexpr Duration kBackgroundSlice = milliseconds(6);
// A thread works for at least this time between two sleeps.
constexpr Duration kPacedUnit = milliseconds(1);
// It bounds the delay of a cancellation.
constexpr Duration kPacedSleepMax = milliseconds(100);
constexpr double kPacedShareMin = 0.01;

std::atomic<double> cpu_pressure = 0;

// The first version of struct sched_attr, which glibc declares only since 2.41.
struct SchedulingAttributes {
  uint32_t size = sizeof(SchedulingAttributes);
  uint32_t policy = SCHED_BATCH;
  uint64_t flags = 0;
  int32_t nice = 0;
  uint32_t priority = 0;
  uint64_t runtime_ns = 0;
  uint64_t deadline_ns = 0;
  uint64_t period_ns = 0;
};

Duration CpuTimeOfThread() {
  timespec used = {};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

}  // namespace

void ScheduleAsBackground() {
  SchedulingAttributes attributes = {.nice = getpriority(PRIO_PROCESS, 0),
                                     .runtime_ns = kBackgroundSlice.count()};
  // If the system refuses, pacing alone protects the loops.
  (void)syscall(SYS_sched_setattr, 0, &attributes, 0);
}

void SetCpuPressure(double pressure) { cpu_pressure.store(pressure, std::memory_order_relaxed); }
double CpuPressure() { return cpu_pressure.load(std::memory_order_relaxed); }

// A negative result is the time by which the thread is behind its share.
Duration BackgroundSleep(double pressure, double floor, Duration cpu_time, Duration elapsed) {
  double share = std::pow(std::clamp(floor, kPacedShareMin, 1.0), pressure);
  auto period = std::chrono::duration_cast<Duration>(cpu_time / share);
  return std::clamp(period - elapsed, -kPacedSleepMax, kPacedSleepMax);
}

void PaceBackground(double floor) {
  using Clock = std::chrono::steady_clock;
  thread_local Clock::time_point unit_began;
  thread_local Duration cpu_time_before;
  double pressure = CpuPressure();
  if (pressure == 0) return;
  Clock::time_point now = Clock::now();
  if (now - unit_began < kPacedUnit) return;
  Duration cpu_time = CpuTimeOfThread();
  Duration sleep = BackgroundSleep(pressure, floor, cpu_time - cpu_time_before, now - unit_began);
  std::this_thread::sleep_for(sleep);
  // Time without a CPU shortens later sleeps, so that the thread gets its floor.
  unit_began = now + sleep;
  cpu_time_before = cpu_time;
}

}  // namespace kvd
