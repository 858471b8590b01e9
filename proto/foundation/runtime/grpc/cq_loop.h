// The production loop: a thread that turns a gRPC completion queue, so that network events, timers
// and posted tasks run one after the other without a hand-off.
//
// Each turn takes the network's events, runs due timers, then requests of clients for 1 ms at
// most, then posted tasks for 1 ms: a store's heartbeats, elections and log never wait for all the
// requests that are queued, nor a request that needs no disk for all that did.
#pragma once

#include <grpcpp/alarm.h>
#include <grpcpp/completion_queue.h>

#include <atomic>
#include <deque>
#include <memory>
#include <thread>
#include <vector>

#include "absl/container/btree_map.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/loop_gate.h"
#include "proto/foundation/runtime/mutex.h"
#include "proto/foundation/runtime/patience.h"
#include "proto/foundation/runtime/request_source.h"
#include "proto/foundation/runtime/yield_budget.h"

namespace kvd {

// What a gRPC operation started on the loop's queue is tagged with; called on the loop.
class CqTag {
 public:
  virtual ~CqTag() = default;
  virtual void Proceed(bool ok) = 0;
};

// A tag for one operation: calls the function and is gone.
class CqOnce : public CqTag {
 public:
  static CqTag* Make(absl::AnyInvocable<void(bool)> callback) {
    return new CqOnce(std::move(callback));
  }
  void Proceed(bool ok) override {
    callback_(ok);
    if (pending_ != nullptr) --*pending_;
    delete this;
  }

 private:
  friend class CqLoop;
  explicit CqOnce(absl::AnyInvocable<void(bool)> callback, std::atomic<size_t>* pending = nullptr)
      : callback_(std::move(callback)), pending_(pending) {}
  absl::AnyInvocable<void(bool)> callback_;
  std::atomic<size_t>* const pending_;  // null if the operation is not counted
};

class CqLoop : public Loop {
 public:
  // Takes the queue: a server's, or a plain one.
  explicit CqLoop(std::unique_ptr<grpc::CompletionQueue> queue);
  // Requires: not running.
  ~CqLoop() override;

  grpc::CompletionQueue* queue() { return queue_.get(); }
  // The tag for an operation of an outgoing stream. Its callback may start the stream's next
  // operation, so Drain keeps the queue open until the callback has run.
  CqTag* StreamTag(absl::AnyInvocable<void(bool)> callback) {
    ++stream_operations_;
    return new CqOnce(std::move(callback), &stream_operations_);
  }
  // Held while tasks run. Before Run; outlives the loop. Null: no other loop takes turns with this
  // one.
  void set_gate(LoopGate* gate) { gate_ = gate; }

  // For this long after each sleep, the loop's thread runs tasks that it posts to sleeping loops
  // with the same visitor. Before Run.
  void set_help_for(Duration time) { help_for_ = time; }

  // The loop that is running on this thread; null if there is none.
  static CqLoop* Current() { return current_; }
  // Client requests; null if the loop serves none. Set before Run.
  RequestSource* requests() const { return requests_.get(); }
  void set_requests(std::unique_ptr<RequestSource> requests) { requests_ = std::move(requests); }

  // Runs the loop on the calling thread until Stop.
  void Run();
  // Makes Run return soon. Thread-safe.
  void Stop();
  // Completes all operations in flight. The queue is shut down once no StreamTag is pending and no
  // event has arrived for `quiet`.
  // Requires: Run has returned, outgoing calls are cancelled, and the queue's server is shut down.
  void Drain(Duration quiet = milliseconds(100));

  // Thread-safe, unlike other loops'.
  MonotonicTime Now() const override;
  std::unique_ptr<Timer> After(Duration delay, Task task) override;
  uint64_t WallMillis() const override;
  void Post(Task task) override;
  Random& random() override { return random_; }
  void ExpectSoon(bool expected) override { expected_ = expected; }
  bool IsRunning() const override { return is_running_; }
  bool TryHold() override { return gate_ != nullptr && gate_->TryEnter(); }
  void Release() override { gate_->Leave(); }

  // The time at which the loop last took events, or at which its sleep ends. While it is in the
  // past, the loop responds to nothing. Thread-safe.
  MonotonicTime due() const { return due_; }
  // How often the loop returned more than kLate after due(), and the latest of these delays. The
  // count changes last. Thread-safe.
  uint64_t late_turns() const { return late_turns_; }
  Duration latest_delay() const { return latest_delay_; }
  static constexpr Duration kLate = milliseconds(100);

 private:
  class CqTimer;
  class Wakeup : public CqTag {
   public:
    void Proceed(bool) override {}
  };

  // Counts a late turn if there was one, and sets due() to `wait` after `now`.
  void CheckIn(MonotonicTime now, Duration wait);
  // Between two tasks: lets another loop have its turn.
  void GiveWay();
  Task TakeFirstTimer();
  void RunDueTimers();
  void RunPosted();
  // Takes events, waiting up to `wait` for the first one.
  void TakeEvents(Duration wait);
  // Runs clients' requests for a while.
  void RunRequests();
  bool HasRequests() const { return requests_ != nullptr && requests_->ready(); }
  // How long the loop may sleep.
  Duration UntilWork() const;
  void Proceed(void* tag, bool ok);
  // The next event, or none within `wait`.
  bool Next(Duration wait, void** tag, bool* ok);
  // The same, while other loops may have their turn.
  bool NextOutside(Duration wait, void** tag, bool* ok);
  // Returns the time after the yield.
  MonotonicTime Yield(MonotonicTime now);
  // Returns whether an event has arrived.
  bool YieldForBatch(MonotonicTime began, void** tag, bool* ok);
  // Whether the caller must now Wake: nobody else has.
  bool MustWake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Wake() ABSL_LOCKS_EXCLUDED(mutex_);
  bool OnLoop() const {
    return current_ != nullptr ? current_ == this : std::this_thread::get_id() == thread_.load();
  }

  // cq_loop_helping.cc
  // Whether this loop's thread takes care of a task that it has posted to `other`.
  bool OffersHelp(CqLoop* other);
  bool HasTimeToHelp() const;
  // Runs the tasks of the loops in helped_ while it has time, and wakes the remaining ones.
  void HelpOthers();
  // Runs posted tasks on another loop's thread. Returns false if this loop needs a wake-up.
  bool RunOnHelper();
  void WakeIfNeeded();

  static thread_local CqLoop* current_;
  static thread_local CqLoop* thread_owner_;  // differs from current_ while it helps
  const std::unique_ptr<grpc::CompletionQueue> queue_;
  LoopGate* gate_ = nullptr;
  std::atomic<std::thread::id> thread_{};
  std::atomic<bool> is_running_{false};
  std::atomic<bool> stopped_{false};
  std::atomic<MonotonicTime> due_{MonotonicTime::max()};
  std::atomic<Duration> latest_delay_{};
  std::atomic<uint64_t> late_turns_{0};
  std::atomic<size_t> stream_operations_{0};
  Random random_;

  // Owned by the loop.
  uint64_t next_timer_ = 1;
  absl::btree_map<std::pair<MonotonicTime, uint64_t>, CqTimer*> timers_;
  std::deque<Task> local_;
  std::deque<Task> running_;  // posted tasks whose turn it is
  std::unique_ptr<RequestSource> requests_;
  MonotonicTime woken_;  // when the turn began
  MonotonicTime awake_since_;
  MonotonicTime sleeps_until_ = kLongAgo;  // kLongAgo while it is awake
  Duration help_for_{};
  std::vector<CqLoop*> helped_;         // they have tasks from this thread, and were not woken
  std::atomic<bool> expected_ = false;  // a helper may set it during a sleep
  Patience patience_;
  MonotonicTime concurrent_at_ = kLongAgo;  // when a turn last had several requests
  YieldBudget yields_;

  // From other threads.
  Mutex mutex_;
  std::deque<Task> posted_ ABSL_GUARDED_BY(mutex_);
  // An alarm is set, or about to be, and not yet seen.
  bool waking_ ABSL_GUARDED_BY(mutex_) = false;
  std::atomic<int> setting_{0};  // how many raised waking_ and are not done with the alarm
  grpc::Alarm alarm_;            // belongs to whoever raised waking_
  Wakeup wakeup_;
};

}  // namespace kvd
