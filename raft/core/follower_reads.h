// The linearizable reads that wait on a follower. A read needs a read index that was requested
// after it arrived, and then waits until that index is applied (thesis, 6.4). Pure; owned by a
// Core.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "raft/core/types.h"

namespace kvd::raft {

class FollowerReads {
 public:
  // False for a while after Suspend.
  bool Accepts(MonotonicTime now) const { return now >= suspended_until_; }
  void Add(uint64_t id) { unrequested_.push_back(id); }
  bool empty() const { return unrequested_.empty() && batches_.empty(); }

  // Reads that arrive while a request is in flight share the next one.
  bool IsRequestDue(MonotonicTime now) const;
  // Returns the round of a request for all new reads.
  uint64_t StartRequest(MonotonicTime now);
  MonotonicTime last_request() const { return last_request_; }
  // Empty unless the round awaits its response.
  std::optional<MonotonicTime> RequestedAt(uint64_t round) const;
  // The response to a round also serves all earlier rounds.
  void OnIndex(uint64_t round, Index index, MonotonicTime now);
  // Appends the reads whose index is applied.
  void TakeReady(Index applied, std::vector<ReadState>* ready);

  // Whether a response takes longer than `response_max`, or this replica applies entries so late
  // that the leader would serve the reads sooner.
  bool IsOverdue(MonotonicTime now, Duration response_max) const;
  // Appends the IDs of all reads, and forgets them.
  void Fail(std::vector<uint64_t>* failed);
  void Suspend(MonotonicTime now);

 private:
  struct Batch {
    uint64_t round;
    std::vector<uint64_t> ids;
    MonotonicTime since;  // of the request, and then of the response
    std::optional<Index> index;
  };

  std::vector<uint64_t> unrequested_;
  std::deque<Batch> batches_;  // ascending by round
  uint64_t round_ = 0;
  MonotonicTime last_request_ = kLongAgo;
  MonotonicTime suspended_until_ = kLongAgo;
};

}  // namespace kvd::raft
