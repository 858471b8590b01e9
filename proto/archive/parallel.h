// Overlaps blocking calls.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <vector>

#include "absl/status/status.h"

namespace kvd::backup {

// Calls `work` for each index below `count`, on this thread and up to `extra_threads` others. After
// an error no further call begins.
inline absl::Status ForEachInParallel(size_t count, size_t extra_threads,
                                      const std::function<absl::Status(size_t)>& work) {
  std::atomic<size_t> next = 0;
  auto run = [&] {
    absl::Status status;
    for (size_t i = 0; status.ok() && (i = next++) < count;) status = work(i);
    if (!status.ok()) next = count;
    return status;
  };
  std::vector<std::future<absl::Status>> others(
      std::min(extra_threads, std::max<size_t>(count, 1) - 1));
  for (auto& other : others) other = std::async(std::launch::async, run);
  absl::Status status = run();
  for (auto& other : others) status.Update(other.get());
  return status;
}

}  // namespace kvd::backup
