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

// Runs `ask` on the loop, which answers at once or later, once. CANCELLED soon after `cancelled` is
// set; UNAVAILABLE if nobody will answer any more.
template <class T>
absl::StatusOr<T> AskLoop(Loop* loop, const std::atomic<bool>& cancelled,
                          std::function<void(Answer<T>)> ask) {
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
  auto waiting = std::make_shared<Waiting>();
  loop->Post([ask = std::move(ask), promise = std::make_shared<Promise>(waiting)]() mutable {
    ask([promise = std::move(promise)](absl::StatusOr<T> with) {
      promise->waiting->Set(std::move(with));
    });
  });
  constexpr std::chrono::milliseconds kLook(50);
  MutexLock lock(&waiting->mutex);
  while (!waiting->answer) {
    if (cancelled.load(std::memory_order_relaxed)) return absl::CancelledError("cancelled");
    waiting->changed.WaitFor(&waiting->mutex, kLook);
  }
  return *std::move(waiting->answer);
}

}  // namespace kvd::jobs
