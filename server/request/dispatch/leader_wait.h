// Requests that wait for their group: for its new leader, or for the end of a reservation there.
// Their clients then need not back off and retry. Lives on one loop.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::service {

class LeaderWait {
 public:
  LeaderWait(Loop* loop, size_t requests_max, size_t bytes_max)
      : loop_(loop), requests_max_(requests_max), bytes_max_(bytes_max) {}

  // Runs `resume` after Wake, or at `until` at the latest. False if too many requests wait.
  bool Add(GroupId group, MonotonicTime until, size_t bytes, Task resume);
  // Resumes the group's requests, after the current task of the loop.
  void Wake(GroupId group);
  // Resumes all requests immediately.
  void ResumeAll();

 private:
  struct Queue {
    std::vector<Task> requests;
    size_t bytes = 0;
    MonotonicTime until = MonotonicTime::max();
    std::unique_ptr<Timer> timer;
  };

  void Resume(GroupId group);

  Loop* const loop_;
  const size_t requests_max_;
  const size_t bytes_max_;
  std::map<GroupId, Queue> queues_;
  size_t requests_ = 0;
  size_t bytes_ = 0;
  Lifetime lifetime_;
};

}  // namespace kvd::service
