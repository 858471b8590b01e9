// Handles SIGINT while kvctl waits for a job.
#pragma once

#include <atomic>
#include <csignal>
#include <functional>
#include <string>
#include <thread>

namespace kvd::kvctl {

inline constexpr int kInterruptedExitCode = 128 + SIGINT;

// While it exists, SIGINT prints `note` and exits. If there is a function `cancel`, the first
// Ctrl-C on a terminal calls it instead, on another thread, and exits only if it returns false. One
// instance at a time.
class JobInterrupt {
 public:
  JobInterrupt(const std::string& note, std::function<bool()> cancel);
  ~JobInterrupt();
  JobInterrupt(const JobInterrupt&) = delete;
  JobInterrupt& operator=(const JobInterrupt&) = delete;

  // Whether `cancel` has been called.
  bool cancelled() const { return cancelled_; }

 private:
  struct sigaction before_ {};
  std::atomic<bool> cancelled_ = false;
  std::thread canceller_;
};

}  // namespace kvd::kvctl
