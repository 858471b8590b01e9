// Records when the queue ahead of each call on a connection last advanced. A timeout that starts
// then does not expire at a store that is merely busy, where a retry would add to the load. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>

#include "proto/foundation/runtime/time.h"

namespace kvd::client {

// Calls are numbered in the order in which they are sent.
class QueueProgress {
 public:
  void NoteResponse(uint64_t call, MonotonicTime now) {
    while (!responses_.empty() && responses_.back().call >= call) responses_.pop_back();
    if (responses_.empty() || responses_.back().time < now) responses_.push_back({call, now});
  }

  // The time of the last response to an earlier call; kLongAgo if there was none. Responses to
  // later calls do not count, so a call that is stuck still times out.
  MonotonicTime AdvancedAt(uint64_t call) const {
    auto later = std::partition_point(responses_.begin(), responses_.end(),
                                      [call](const Response& r) { return r.call < call; });
    return later == responses_.begin() ? kLongAgo : std::prev(later)->time;
  }

  // AdvancedAt is not needed any more for calls before this one.
  void ForgetBefore(uint64_t call) {
    while (responses_.size() > 1 && responses_[1].call < call) responses_.pop_front();
  }

 private:
  struct Response {
    uint64_t call = 0;
    MonotonicTime time;
  };

  std::deque<Response> responses_;  // both fields ascend
};

}  // namespace kvd::client
