#include "server/daemon/monitoring/log_queue.h"

#include <pthread.h>
#include <spdlog/async.h>
#include <spdlog/sinks/sink.h>

#include <atomic>
#include <csignal>
#include <optional>
#include <string>
#include <utility>

#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/thread_name.h"

namespace kvd::server {

// The sink that the queue's thread calls. Its mutex is never held during a write.
class LogQueue::Output : public spdlog::sinks::sink {
 public:
  struct Destination {
    spdlog::sink_ptr sink;
    Opener open;
  };

  Output(spdlog::details::thread_pool* pool, Destination destination)
      : pool_(pool), destination_(std::move(destination)) {}

  void log(const spdlog::details::log_msg& line) override {
    if (std::optional<Destination> next = TakeReplacement()) destination_ = *std::move(next);
    try {
      // A failed rotation leaves the file closed.
      if (!write_error_.empty()) destination_.sink = destination_.open();
      ReportDrops(line);
      Write(line);
    } catch (const spdlog::spdlog_ex& error) {
      write_error_ = error.what();
      ++failed_lines_;
    }
  }
  // Each line is flushed already. The call only marks a position in the queue.
  void flush() override {
    MutexLock lock(&mutex_);
    ++flushes_done_;
    flushed_.NotifyAll();
  }
  void set_pattern(const std::string& /*pattern*/) override {}
  void set_formatter(std::unique_ptr<spdlog::formatter> /*formatter*/) override {}

  void Replace(Destination destination) {
    MutexLock lock(&mutex_);
    replacement_ = std::move(destination);
  }
  uint64_t dropped_lines() const { return pool_->overrun_counter() + failed_lines_; }

  // If a full queue drops a marker, later calls wait for their whole timeout.
  bool Flush(spdlog::logger* logger, std::chrono::nanoseconds timeout) {
    auto deadline = std::chrono::steady_clock::now() + timeout;
    MutexLock lock(&mutex_);
    uint64_t number = ++flushes_queued_;
    logger->flush();
    while (flushes_done_ < number && std::chrono::steady_clock::now() < deadline)
      flushed_.WaitFor(&mutex_, deadline - std::chrono::steady_clock::now());
    return flushes_done_ >= number;
  }

 private:
  std::optional<Destination> TakeReplacement() {
    MutexLock lock(&mutex_);
    return std::exchange(replacement_, std::nullopt);
  }

  void ReportDrops(const spdlog::details::log_msg& next) {
    uint64_t dropped = dropped_lines();
    if (dropped == reported_drops_) return;
    std::string text =
        "dropped " + std::to_string(dropped - reported_drops_) + " log lines: " +
        (write_error_.empty() ? "the log was not read or written fast enough" : write_error_);
    Write({next.time, {}, next.logger_name, spdlog::level::warn, text});
    reported_drops_ = dropped;
    write_error_.clear();
  }

  void Write(const spdlog::details::log_msg& line) const {
    destination_.sink->log(line);
    destination_.sink->flush();
  }

  spdlog::details::thread_pool* const pool_;
  std::atomic<uint64_t> failed_lines_ = 0;

  // These belong to the queue's thread.
  Destination destination_;
  std::string write_error_;  // empty once a write has succeeded again
  uint64_t reported_drops_ = 0;

  Mutex mutex_;
  ConditionVariable flushed_;
  std::optional<Destination> replacement_ ABSL_GUARDED_BY(mutex_);
  uint64_t flushes_queued_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t flushes_done_ ABSL_GUARDED_BY(mutex_) = 0;
};

LogQueue::LogQueue(size_t lines_max, Opener open) {
  Output::Destination destination{open(), std::move(open)};
  // A new thread inherits the signal mask.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  pool_ =
      std::make_shared<spdlog::details::thread_pool>(lines_max, 1, [] { NameThread("logging"); });
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  output_ = std::make_shared<Output>(pool_.get(), std::move(destination));
  logger_ = std::make_shared<spdlog::async_logger>("kvd", output_, pool_,
                                                   spdlog::async_overflow_policy::overrun_oldest);
}

LogQueue::~LogQueue() = default;

void LogQueue::Reopen(Opener open) { output_->Replace({open(), std::move(open)}); }

bool LogQueue::Flush(std::chrono::nanoseconds timeout) {
  return output_->Flush(logger_.get(), timeout);
}

uint64_t LogQueue::dropped_lines() const { return output_->dropped_lines(); }

}  // namespace kvd::server
