// The rate to which a leader slows its group's writes, so that copies and compactions converge:
// docs/internals/replication/catch-up.md. Pure.
#pragma once

#include <cstdint>

#include "raft/catchup/copy_progress.h"

namespace kvd::raft {

class WriteLimit {
 public:
  // Writes are never slowed below `floor`, in bytes per second.
  explicit WriteLimit(uint64_t floor) : floor_(floor) {}

  // A follower replays the log at this rate. One that is slower than the floor is ignored.
  void ForReplay(uint64_t bytes_per_second);
  // The log after the snapshot may grow by `log_bytes_left` before it is discarded.
  void ForSnapshot(const CopyProgress& copy, uint64_t log_bytes_left);
  // `debt`: from 0, where compactions keep up, to 1, where writes are about to be rejected.
  void ForCompactions(double debt);

  // 0: unlimited.
  uint64_t bytes_per_second() const { return limit_; }

 private:
  void LowerTo(uint64_t rate);

  const uint64_t floor_;
  uint64_t limit_ = 0;
};

}  // namespace kvd::raft
