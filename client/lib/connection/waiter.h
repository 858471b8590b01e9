// Waits for the one result of a callback.
#pragma once

#include <optional>
#include <utility>

#include "proto/foundation/runtime/mutex.h"

namespace kvd::client {

template <class T>
class Waiter {
 public:
  void Set(T value) {
    MutexLock lock(&mutex_);
    value_.emplace(std::move(value));
    changed_.NotifyOne();
  }
  T Wait() {
    MutexLock lock(&mutex_);
    while (!value_.has_value()) changed_.Wait(&mutex_);
    return *std::move(value_);
  }

 private:
  Mutex mutex_;
  ConditionVariable changed_;
  std::optional<T> value_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::client
