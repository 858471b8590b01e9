// A loop that the test's own thread runs, for as long as it waits for something.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "proto/foundation/runtime/loop.h"

namespace kvd {

class TestLoop : public Loop {
 public:
  MonotonicTime Now() const override { return {}; }
  std::unique_ptr<Timer> After(Duration, Task) override { return nullptr; }
  uint64_t WallMillis() const override { return 0; }
  Random& random() override { return random_; }
  void Post(Task task) override {
    std::lock_guard lock(mutex_);
    tasks_.push_back(std::move(task));
    changed_.notify_all();
  }

  // Runs what is posted by now, and what that posts.
  void RunPosted() {
    while (RunNext(std::chrono::milliseconds(0))) {
    }
  }
  // Runs what is posted until the condition holds. False: it does not after a minute.
  bool RunUntil(const std::function<bool()>& condition) {
    auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!condition()) {
      if (std::chrono::steady_clock::now() > deadline) return false;
      // The condition may depend on something else than what is posted.
      RunNext(std::chrono::milliseconds(2));
    }
    return true;
  }

 private:
  // False: nothing was posted within this time.
  bool RunNext(std::chrono::milliseconds patience) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait_for(lock, patience, [this] { return !tasks_.empty(); })) return false;
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    task();
    return true;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Task> tasks_;
  Random random_{1};
};

}  // namespace kvd
