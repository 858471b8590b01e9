// Threads beside those that run attempts, for what these need not wait for: pieces of files from
// other stores, and removing files.
#pragma once

#include <cstddef>
#include <deque>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::jobs {

// Thread-safe.
class Helpers {
 public:
  explicit Helpers(size_t threads);
  ~Helpers() { Stop(); }

  // After Stop it is done at once, here.
  void Post(kvd::Task task);
  // Does what was posted to its end. Once.
  void Stop();

 private:
  void Work();

  Mutex mutex_;
  ConditionVariable changed_;
  std::deque<kvd::Task> tasks_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

}  // namespace kvd::jobs
