// Bounds priority inversions. On a saturated machine a SCHED_IDLE thread may not run for seconds,
// even if it holds a mutex that a loop needs, such as one of the block cache. The guard lends such
// a thread the normal weight until it has run. Thread-safe.
#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <ctime>
#include <functional>
#include <thread>

namespace kvd::raft {

class StarvationGuard {
 public:
  // Sets the policy that the thread should have. Must not block; false: try again.
  using Restore = std::function<bool(pid_t)>;

  ~StarvationGuard();
  // Call once, on a thread of normal priority.
  void Start(Restore restore);

  // Both apply to the calling thread, and take no lock. Watch returns false if too many are
  // watched.
  bool Watch();
  void Unwatch();

 private:
  struct Slot {
    std::atomic<pid_t> thread = 0;
    std::atomic<clockid_t> clock = 0;  // of its processor time
    // These belong to the guard's thread.
    int64_t used_ns = 0;
    pid_t raised = 0;
  };

  void Run();
  void Check(Slot& slot);
  void Wake();

  Restore restore_;
  std::array<Slot, 32> slots_;
  std::atomic<int> wakeups_ = 0;
  std::atomic<bool> stopping_ = false;
  std::thread thread_;
};

}  // namespace kvd::raft
