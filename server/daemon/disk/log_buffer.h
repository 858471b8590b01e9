// Enlarges the Raft log's write buffer during a fast load. If the buffer is several times the
// state's, most entries are truncated before they reach an SST file. Lives on the store's loop.
#pragma once

#include <cstdint>

#include "proto/foundation/runtime/worker.h"
#include "server/daemon/disk/databases.h"

namespace kvd::server {

class LogBuffer {
 public:
  // Both outlive it, and `databases` outlives the worker's jobs.
  LogBuffer(Worker* worker, Databases* databases) : worker_(worker), databases_(databases) {}

  // Call once a second. `replicated`: a group of this store has another replica. `large_state`: see
  // StateShape. `spare_bytes`: see
  // DiskRoom::BytesToSpare.
  void Watch(bool replicated, bool large_state, int64_t spare_bytes);

 private:
  Worker* const worker_;
  Databases* const databases_;
  // Written up to the last Watch.
  uint64_t bytes_ = 0;
  int seconds_left_ = 0;
  uint64_t size_ = raft::kLogBufferBytes;
};

}  // namespace kvd::server
