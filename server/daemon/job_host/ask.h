// How a thread of a job's asks the store's loop for something and waits.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

template <class T>
using Answer = std::function<void(absl::StatusOr<T>)>;

// Runs `ask` on the loop, which answers once, immediately or later. May be destroyed before that.
template <class T>
class LoopCall {
 public:
  LoopCall(Loop* loop, std::function<void(Answer<T>)> ask) {
    loop->Post([ask = std::move(ask), promise = std::make_shared<Promise>(waiting_)]() mutable {
      ask([promise = std::move(promise)](absl::StatusOr<T> with) {
        promise->waiting->Set(std::move(with));
      });
    });
  }

  // Call it once. CANCELLED soon after `cancelled` is set; UNAVAILABLE if the callback was dropped.
  absl::StatusOr<T> Wait(const std::atomic<bool>& cancelled) {
    constexpr std::chrono::milliseconds kLook(50);
    MutexLock lock(&waiting_->mutex);
    while (!waiting_->answer) {
      if (cancelled.load(std::memory_order_relaxed)) return absl::CancelledError("cancelled");
      waiting_->changed.WaitFor(&waiting_->mutex, kLook);
    }
    return *std::move(waiting_->answer);
  }

 private:
  struct Waiting {
    Mutex mutex;
    ConditionVariable changed;
    std::optional<absl::StatusOr<T>> answer ABSL_GUARDED_BY(mutex);

    void Set(absl::StatusOr<T> with) {
      MutexLock lock(&mutex);
      if (answer) return;
      answer = std::move(with);
      changed.NotifyAll();
    }
  };
  // Destroyed unanswered: the loop has stopped, or whoever was asked is gone.
  struct Promise {
    explicit Promise(std::shared_ptr<Waiting> waiting) : waiting(std::move(waiting)) {}
    ~Promise() { waiting->Set(absl::UnavailableError("the store is stopping")); }
    const std::shared_ptr<Waiting> waiting;
  };

  std::shared_ptr<Waiting> waiting_ = std::make_shared<Waiting>();
};

template <class T>
absl::StatusOr<T> AskLoop(Loop* loop, const std::atomic<bool>& cancelled,
                          std::function<void(Answer<T>)> ask) {
  return LoopCall<T>(loop, std::move(ask)).Wait(cancelled);
}

}  // namespace kvd::jobs
