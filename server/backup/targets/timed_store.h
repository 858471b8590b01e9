// Bounds the duration of the calls of an ObjectStore that can block forever, such as a folder on a
// network file system.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "proto/archive/object_store.h"

namespace kvd::backup {

// Tracks the blocked calls of one file system. Thread-safe.
class CallWatch {
 public:
  // `stopping` outlives the calls.
  explicit CallWatch(const std::atomic<bool>* stopping) : stopping_(stopping) {}

  // Runs `call` on a thread of its own, so it must own all that it uses. UNAVAILABLE if it has not
  // returned in time, and at once while such a call is still blocked. `path` is for messages.
  absl::Status Run(const std::string& path, std::function<void()> call);

 private:
  const std::atomic<bool>* const stopping_;
  const std::shared_ptr<std::atomic<int>> blocked_ = std::make_shared<std::atomic<int>>(0);
};

std::shared_ptr<ObjectStore> WithTimeout(std::shared_ptr<ObjectStore> store,
                                         std::shared_ptr<CallWatch> watch);

}  // namespace kvd::backup
