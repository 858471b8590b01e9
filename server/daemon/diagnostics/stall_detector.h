// Watches the loops of a store from a thread of its own. It logs each stall with its length, its
// cause and the stack of the loop, and counts the stalls for metrics and health checks.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/foundation/runtime/mutex.h"
#include "server/daemon/diagnostics/stall_tracker.h"
#include "server/daemon/diagnostics/thread_probe.h"
#include "server/health/store_troubles.h"
#include "server/http/metrics.h"

namespace kvd::server {

class StallDetector {
 public:
  struct Subject {
    std::string name;
    const CqLoop* loop;
    ThreadProbe* thread;  // attached to the thread that runs the loop
  };

  ~StallDetector() { Stop(); }

  // The loops run until Stop has returned. Call it once.
  void Start(std::vector<Subject> subjects);
  void Stop();

  // Both are thread-safe.
  void Collect(service::Metrics* metrics) const;
  // The stalls of half a second or more within the minute before `now`.
  health::StoreView::Stalls Recent(MonotonicTime now) const;

 private:
  struct Watched {
    Subject subject;
    StallTracker tracker;
  };
  struct Ended {
    MonotonicTime at;
    Stall stall;
  };

  void Run(const std::vector<Subject>& subjects);
  // Returns false if the detector is stopping.
  bool Sleep(Duration time);
  // Returns whether the loop is delayed at present.
  bool Observe(Watched* watched, Duration overslept);
  void Count(const Stall& stall, MonotonicTime now);
  void Log(const Subject& subject, const Stall& stall, MonotonicTime now);

  // The rate limit of the log, which belongs to the detector's thread.
  MonotonicTime logged_at_ = kLongAgo;
  Duration logged_length_{};
  uint64_t unlogged_ = 0;

  mutable Mutex mutex_;
  ConditionVariable wake_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::string_view, uint64_t> by_cause_ ABSL_GUARDED_BY(mutex_) = {
      {"code", 0}, {"disk", 0}, {"machine", 0}};
  std::deque<Ended> recent_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

}  // namespace kvd::server
