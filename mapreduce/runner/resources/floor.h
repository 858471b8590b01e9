// A small share of a processor for threads of the idle class, which beside a busy store have next
// to none: who had less than its share in the last tenth of a second runs at normal priority until
// it has had it.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <list>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

// Thread-safe.
class Floor {
 public:
  // Percent of one processor, for each that is looked after; 0: none is.
  explicit Floor(uint32_t percent);
  ~Floor();

  // Puts the calling thread into the idle class and looks after it from now on; it is to Leave
  // before it ends.
  void EnterThread();
  void LeaveThread();
  // Looks after a process of that class until it ends.
  void AddProcess(pid_t process);

  // Whether this process may raise a thread's priority again: it needs CAP_SYS_NICE, or a limit
  // RLIMIT_NICE of 20. Without it there is no floor.
  static bool IsPossible();

 private:
  struct Watched {
    pid_t id = 0;
    int schedule = -1;    // open: /proc/.../schedstat
    int state = -1;       // open: /proc/.../stat
    uint64_t enough = 0;  // nanoseconds that it is to have run by the end of the period
    bool lifted = false;
  };

  void Watch(pid_t id);
  void Keep();
  // Lifts who had less than its share, and has the next period begin.
  void BeginPeriod() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Lets go of those who have had it. Whether some have not.
  bool LowerOthers() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  static void Close(const Watched& watched);

  const uint64_t share_;  // nanoseconds in each period
  Mutex mutex_;
  ConditionVariable changed_;
  std::list<Watched> watched_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kvd::jobs
