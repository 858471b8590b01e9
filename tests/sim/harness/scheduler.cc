#include "tests/sim/harness/scheduler.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::sim {

void Scheduler::At(MonotonicTime when, Task task) {
  queue_.push_back({std::max(when, now_), order_++, std::make_unique<Task>(std::move(task))});
  std::push_heap(queue_.begin(), queue_.end(), std::greater<>());
}

bool Scheduler::RunOne() {
  if (queue_.empty()) return false;
  RunsLoop nobody(nullptr);  // until a loop's task begins
  std::pop_heap(queue_.begin(), queue_.end(), std::greater<>());
  Event event = std::move(queue_.back());
  queue_.pop_back();
  if (event.when != now_) events_before_now_ = events_;
  now_ = event.when;
  ++events_;
  // No timeout can end tasks that post each other endlessly, because they take no time.
  constexpr uint64_t kEventsAtOnceMax = 2'000'000;
  KVD_CHECK_MSG(events_ - events_before_now_ < kEventsAtOnceMax, "livelock: time stands still");
  (*event.task)();
  if (after_event) after_event();
  return true;
}

void Scheduler::RunUntil(MonotonicTime end) {
  while (!queue_.empty() && queue_.front().when <= end) RunOne();
  now_ = std::max(now_, end);
}

class SimLoop::SimTimer : public Timer {
 public:
  SimTimer(const SimLoop* loop, std::shared_ptr<bool> valid)
      : loop_(loop), loop_alive_(loop->alive_), valid_(std::move(valid)) {}
  ~SimTimer() override {
    if (!loop_alive_.expired()) KVD_CHECK_LOOP(loop_);
  }

 private:
  const SimLoop* const loop_;
  const std::weak_ptr<bool> loop_alive_;
  std::shared_ptr<bool> valid_;  // expires with the timer
};

SimLoop::SimLoop(Scheduler* scheduler, double rate, int64_t wall_offset_ms)
    : scheduler_(scheduler),
      rate_(rate),
      clock_then_(scheduler->now()),
      real_then_(scheduler->now()),
      wall_offset_ms_(wall_offset_ms),
      random_(scheduler->random().Fork()) {}

MonotonicTime SimLoop::Now() const {
  auto since = static_cast<double>((scheduler_->now() - real_then_).count());
  return clock_then_ + Duration(static_cast<int64_t>(since * rate_)) + skipped_;
}

template <class F>
void SimLoop::ForAll(F f) {
  f(*this);
  for (SimLoop* sibling : siblings_) f(*sibling);
}

void SimLoop::PauseUntil(MonotonicTime when) {
  ForAll([when](SimLoop& loop) { loop.paused_until_ = when; });
}

void SimLoop::Skip(Duration duration) {
  ForAll([duration](SimLoop& loop) { loop.skipped_ += duration; });
}

void SimLoop::set_wall_offset_ms(int64_t offset) {
  ForAll([offset](SimLoop& loop) { loop.wall_offset_ms_ = offset; });
}

void SimLoop::set_rate(double rate) {
  ForAll([rate](SimLoop& loop) {
    loop.clock_then_ = loop.Now() - loop.skipped_;
    loop.real_then_ = loop.scheduler_->now();
    loop.rate_ = rate;
  });
}

uint64_t SimLoop::WallMillis() const {
  constexpr int64_t kEpochMillis = 1'700'000'000'000;
  auto since = std::chrono::duration_cast<milliseconds>(scheduler_->now().time_since_epoch());
  return static_cast<uint64_t>(kEpochMillis + since.count() + wall_offset_ms_);
}

SimLoop* SimLoop::running_ = nullptr;

void SimLoop::Run(Task& task) {
  running_ = this;
  bool crashed = false;
  try {
    RunsLoop runs_loop(this);
    task();
  } catch (const SimCrash&) {
    crashed = true;
  }
  running_ = nullptr;
  if (!crashed) return;
  auto on_crash = on_crash_;
  on_crash();
}

void SimLoop::RunAt(MonotonicTime when, const std::shared_ptr<Task>& task,
                    const std::weak_ptr<bool>& valid) {
  scheduler_->At(when, [this, task, valid, alive = std::weak_ptr<bool>(alive_)] {
    if (alive.expired() || valid.expired()) return;
    if (scheduler_->now() < paused_until_) return RunAt(paused_until_, task, valid);
    Run(*task);
  });
}

std::unique_ptr<Timer> SimLoop::After(Duration delay, Task task) {
  KVD_CHECK_LOOP(this);
  auto valid = std::make_shared<bool>(true);
  auto real = Duration(static_cast<int64_t>(static_cast<double>(delay.count()) / rate_) + 1);
  RunAt(scheduler_->now() + real, std::make_shared<Task>(std::move(task)), valid);
  return std::make_unique<SimTimer>(this, std::move(valid));
}

void SimLoop::Post(Task task) {
  MonotonicTime when = scheduler_->now();
  // Loops of one process run side by side: some time passes before the other one sees it.
  bool crosses = running_ != nullptr && running_ != this;
  if (crosses) when += std::chrono::microseconds(scheduler_->random().Below(50));
  if (!siblings_.empty()) when = posts_until_ = std::max(when, posts_until_);
  RunAt(when, std::make_shared<Task>(std::move(task)), alive_);
}

}  // namespace kvd::sim
