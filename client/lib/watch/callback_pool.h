// Threads for the application's callbacks. A callback may block without delaying the others: the
// pool adds a thread whenever its queue stalls, and idle threads exit. Thread-safe; in a
// shared_ptr.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

namespace kvd::client {

class CallbackPool : public std::enable_shared_from_this<CallbackPool> {
 public:
  void Post(std::function<void()> task);
  // From now on, threads exit as soon as the queue is empty.
  void Close();

 private:
  void Work();
  // Makes sure that a thread is watching the queue. Requires: mutex_ is held.
  void WakeSpare();

  std::mutex mutex_;
  std::condition_variable posted_;
  std::deque<std::function<void()>> tasks_;
  std::chrono::steady_clock::time_point last_start_;
  size_t running_ = 0;   // threads in a task
  size_t spare_ = 0;     // the other threads
  bool timing_ = false;  // a spare thread is waiting for the queue to stall
  bool closed_ = false;
};

}  // namespace kvd::client
