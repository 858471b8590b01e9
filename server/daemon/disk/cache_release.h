// Empties the block cache when a store becomes idle after rewriting much of its data. RocksDB keeps
// the blocks of deleted SST files until newer blocks displace them. Lives on the store's loop.
#pragma once

#include <cstdint>
#include <ctime>

#include "proto/foundation/runtime/thread_worker.h"
#include "server/daemon/disk/databases.h"

namespace kvd::server {

class CacheRelease {
 public:
  // Both outlive it, and `databases` outlives the worker's jobs.
  CacheRelease(Worker* worker, Databases* databases) : worker_(worker), databases_(databases) {}

  // Call once a second.
  void Watch();

 private:
  Worker* const worker_;
  Databases* const databases_;
  std::clock_t cpu_time_ = 0;
  int idle_seconds_ = 0;
  uint64_t log_bytes_at_release_ = 0;
};

}  // namespace kvd::server
