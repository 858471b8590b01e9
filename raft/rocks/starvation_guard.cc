#include "raft/rocks/starvation_guard.h"

#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstring>
#include <utility>

#include "proto/foundation/runtime/thread_name.h"

namespace kvd::raft {
namespace {

// Allocates no memory, because the starved thread may hold the allocator's mutex.
bool MayBeRunnable(pid_t thread) {
  std::array<char, 64> path = {}, text = {};
  (void)std::snprintf(path.data(), path.size(), "/proc/self/task/%d/stat", thread);
  int fd = open(path.data(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return true;
  bool known = read(fd, text.data(), text.size() - 1) > 0;
  close(fd);
  return !known || std::strstr(text.data(), ") R") != nullptr;
}

}  // namespace

StarvationGuard::~StarvationGuard() {
  stopping_ = true;
  Wake();
  if (thread_.joinable()) thread_.join();
}

void StarvationGuard::Start(Restore restore) {
  restore_ = std::move(restore);
  thread_ = std::thread([this] { Run(); });
}

bool StarvationGuard::Watch() {
  Unwatch();
  clockid_t clock = 0;
  if (pthread_getcpuclockid(pthread_self(), &clock) != 0) return false;
  for (Slot& slot : slots_) {
    if (pid_t none = 0; !slot.thread.compare_exchange_strong(none, gettid())) continue;
    slot.clock = clock;
    Wake();
    return true;
  }
  return false;
}

void StarvationGuard::Unwatch() {
  const pid_t self = gettid();
  for (Slot& slot : slots_) {
    if (slot.thread == self) slot.thread = 0;
  }
}

void StarvationGuard::Wake() {
  ++wakeups_;
  wakeups_.notify_one();
}

void StarvationGuard::Run() {
  constexpr std::chrono::milliseconds kStarvedAfter(10), kRaisedFor(1);
  NameThread("idle guard");
  std::chrono::steady_clock::time_point next_round;
  for (int wakeups = wakeups_; !stopping_; wakeups = wakeups_) {
    auto now = std::chrono::steady_clock::now();
    bool round = now >= next_round, watches = false, raised = false;
    if (round) next_round = now + kStarvedAfter;
    for (Slot& slot : slots_) {
      if (slot.raised != 0 || (round && slot.thread != 0)) Check(slot);
      watches = watches || slot.thread != 0;
      raised = raised || slot.raised != 0;
    }
    if (!watches && !raised) wakeups_.wait(wakeups);
    std::this_thread::sleep_until(raised ? now + kRaisedFor : next_round);
  }
}

void StarvationGuard::Check(Slot& slot) {
  const pid_t thread = slot.thread;
  timespec used = {};
  clock_gettime(slot.clock, &used);
  int64_t used_ns = used.tv_sec * 1'000'000'000 + used.tv_nsec;
  bool starves =
      std::exchange(slot.used_ns, used_ns) == used_ns && thread != 0 && MayBeRunnable(thread);
  if (slot.raised != 0 && (!starves || slot.raised != thread)) {
    if (restore_(slot.raised)) slot.raised = 0;
    return;
  }
  // Unlike SCHED_OTHER, SCHED_BATCH does not preempt a loop.
  sched_param parameters = {};
  if (starves && sched_getscheduler(thread) == SCHED_IDLE &&
      sched_setscheduler(thread, SCHED_BATCH, &parameters) == 0)
    slot.raised = thread;
}

}  // namespace kvd::raft
