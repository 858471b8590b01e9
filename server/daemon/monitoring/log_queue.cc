#include "server/daemon/monitoring/log_queue.h"

#include <pthread.h>
#include <spdlog/async.h>
#include <spdlog/sinks/sink.h>

#include <csignal>
#include <string>
#include <utility>

#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/thread_name.h"

namespace kvd::server {

// The sink that the queue's thread calls. Its mutex is never held during a write.
class LogQueue::Output : public spdlog::sinks::sink {
 public:
  Output(spdlog::details::thread_pool* pool, spdlog::sink_ptr destination)
      : pool_(pool), destination_(std::move(destination)) {}

  void log(const spdlog::details::log_msg& line) override {
    spdlog::sink_ptr destination = Destination();
    if (uint64_t dropped = pool_->overrun_counter(); dropped != reported_drops_) {
      std::string text = "dropped " + std::to_string(dropped - reported_drops_) +
                         " log lines, because the log was not read or written fast enough";
      reported_drops_ = dropped;
      destination->log({line.time, {}, line.logger_name, spdlog::level::warn, text});
    }
    destination->log(line);
    destination->flush();
  }
  // Each line is flushed already. The call only marks a position in the queue.
  void flush() override {
    MutexLock lock(&mutex_);
    ++flushes_done_;
    flushed_.NotifyAll();
  }
  void set_pattern(const std::string& /*pattern*/) override {}
  void set_formatter(std::unique_ptr<spdlog::formatter> /*formatter*/) override {}

  // Returns the previous one, so that its file is closed outside the mutex.
  spdlog::sink_ptr Replace(spdlog::sink_ptr destination) {
    MutexLock lock(&mutex_);
    return std::exchange(destination_, std::move(destination));
  }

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
  spdlog::sink_ptr Destination() {
    MutexLock lock(&mutex_);
    return destination_;
  }

  spdlog::details::thread_pool* const pool_;
  uint64_t reported_drops_ = 0;  // belongs to the queue's thread
  Mutex mutex_;
  ConditionVariable flushed_;
  spdlog::sink_ptr destination_ ABSL_GUARDED_BY(mutex_);
  uint64_t flushes_queued_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t flushes_done_ ABSL_GUARDED_BY(mutex_) = 0;
};

LogQueue::LogQueue(size_t lines_max, spdlog::sink_ptr destination) {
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

void LogQueue::SetDestination(spdlog::sink_ptr destination) {
  output_->Replace(std::move(destination));
}

bool LogQueue::Flush(std::chrono::nanoseconds timeout) {
  return output_->Flush(logger_.get(), timeout);
}

uint64_t LogQueue::dropped_lines() const { return pool_->overrun_counter(); }

}  // namespace kvd::server
