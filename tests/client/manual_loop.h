// A loop with timers, whose time passes only when the test says so.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "proto/foundation/runtime/loop.h"

namespace kvd::client {

class ManualLoop : public Loop {
 public:
  MonotonicTime Now() const override { return now_; }
  std::unique_ptr<Timer> After(Duration delay, Task task) override {
    auto key = std::pair(now_ + delay, next_++);
    timers_.emplace(key, std::move(task));
    return std::make_unique<Cancel>(this, key);
  }
  uint64_t WallMillis() const override { return 0; }
  void Post(Task task) override { posted_.push_back(std::move(task)); }
  Random& random() override { return random_; }

  void Elapse(Duration duration) {
    MonotonicTime end = now_ + duration;
    RunPosted();
    while (!timers_.empty() && timers_.begin()->first.first <= end) {
      auto node = timers_.extract(timers_.begin());
      now_ = std::max(now_, node.key().first);
      node.mapped()();
      RunPosted();
    }
    now_ = end;
  }
  void RunPosted() {
    while (!posted_.empty()) {
      Task task = std::move(posted_.front());
      posted_.pop_front();
      task();
    }
  }

 private:
  using Key = std::pair<MonotonicTime, uint64_t>;
  struct Cancel : public Timer {
    Cancel(ManualLoop* loop, Key key) : loop(loop), key(key) {}
    ~Cancel() override { loop->timers_.erase(key); }
    ManualLoop* const loop;
    const Key key;
  };
  MonotonicTime now_{std::chrono::hours(1)};
  uint64_t next_ = 0;
  std::map<Key, Task> timers_;
  std::deque<Task> posted_;
  Random random_{1};
};

}  // namespace kvd::client
