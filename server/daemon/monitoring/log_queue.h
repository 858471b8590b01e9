// Passes log lines to a thread that writes them, so that a reader that pauses (journald, a
// container runtime) or a paused disk delays no other thread. Thread-safe.
#pragma once

#include <spdlog/async_logger.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

namespace kvd::server {

class LogQueue {
 public:
  // Opens the destination of the lines. It and its sink report errors as spdlog::spdlog_ex. Only
  // one thread at a time uses the sink.
  using Opener = std::function<spdlog::sink_ptr()>;

  // Calls `open` at once, and again on the queue's thread after a write has failed. A full queue
  // drops its oldest line, so the last message before an exit is always queued. The thread receives
  // no signal that is sent to the process.
  LogQueue(size_t lines_max, Opener open);
  // Waits until all lines are written.
  ~LogQueue();

  const std::shared_ptr<spdlog::logger>& logger() const { return logger_; }
  // Calls `open`, and uses its destination from the next line on. Does not wait for a write in
  // progress. If `open` throws, nothing changes.
  void Reopen(Opener open);
  // Waits until the lines queued so far are written. Returns false after `timeout`.
  bool Flush(std::chrono::nanoseconds timeout);
  // The lines that did not fit into the queue, or could not be written.
  uint64_t dropped_lines() const;

 private:
  class Output;

  std::shared_ptr<spdlog::details::thread_pool> pool_;
  std::shared_ptr<Output> output_;
  std::shared_ptr<spdlog::logger> logger_;
};

}  // namespace kvd::server
