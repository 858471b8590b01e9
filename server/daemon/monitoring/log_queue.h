// Passes log lines to a thread that writes them, so that a reader that pauses (journald, a
// container runtime) or a paused disk delays no other thread. Thread-safe.
#pragma once

#include <spdlog/async_logger.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace kvd::server {

class LogQueue {
 public:
  // A full queue drops its oldest line, so the last message before an exit is always queued. The
  // thread receives no signal that is sent to the process.
  LogQueue(size_t lines_max, std::shared_ptr<spdlog::sinks::sink> destination);
  // Waits until all lines are written.
  ~LogQueue();

  const std::shared_ptr<spdlog::logger>& logger() const { return logger_; }
  // Applies to the queued lines too. Does not wait for a write in progress.
  void SetDestination(std::shared_ptr<spdlog::sinks::sink> destination);
  // Waits until the lines queued so far are written. Returns false after `timeout`.
  bool Flush(std::chrono::nanoseconds timeout);
  uint64_t dropped_lines() const;

 private:
  class Output;

  std::shared_ptr<spdlog::details::thread_pool> pool_;
  std::shared_ptr<Output> output_;
  std::shared_ptr<spdlog::logger> logger_;
};

}  // namespace kvd::server
