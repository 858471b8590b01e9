// Serves the requests for profiles. A new CPU profile replaces the one in progress, whose client
// may be gone. Lives on the store's loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "kvd/v1/monitor.pb.h"
#include "proto/foundation/runtime/loop_worker.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "server/daemon/diagnostics/profiles.h"

namespace kvd::server {

class Profiler {
 public:
  using Done = std::function<void(absl::StatusOr<std::string>)>;

  // The loop outlives it.
  explicit Profiler(Loop* loop) : loop_(loop) {}

  void Take(const v1::ProfileRequest& request, Done done);
  // Fails the CPU profile in progress. Take must not be called afterwards.
  void Stop();

 private:
  void TakeCpu(Duration time, Done done);
  // Ends the CPU profile in progress, if there is one, with an error.
  void AbortCpu(const absl::Status& why);
  // Calls `work` on the worker, and responds with its result.
  void RespondWith(std::function<absl::StatusOr<std::string>()> work, Done done);

  Loop* const loop_;
  // The CPU profile in progress; all are null without one. Only the worker calls its functions.
  std::shared_ptr<CpuProfile> cpu_;
  Done cpu_done_;
  std::unique_ptr<Timer> timer_;
  std::unique_ptr<ThreadWorker> worker_;  // started for the first request
};

}  // namespace kvd::server
