// Calls a task periodically on a thread of its own, for code that has no loop.
#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <thread>
#include <utility>

namespace kvd {

class PeriodicThread {
 public:
  // Waits for `first` before the first call, and for `interval` after each call.
  PeriodicThread(std::chrono::nanoseconds first, std::chrono::nanoseconds interval,
                 std::function<void()> task)
      : thread_([=, task = std::move(task), stop = stop_.get_future()] {
          for (auto pause = first; stop.wait_for(pause) == std::future_status::timeout;
               pause = interval)
            task();
        }) {}
  // Waits for a call that is in progress.
  ~PeriodicThread() {
    stop_.set_value();
    thread_.join();
  }

 private:
  std::promise<void> stop_;
  std::thread thread_;
};

}  // namespace kvd
