// Enlarges the write buffers and the levels of a state that holds much data, while the disk has
// room for their larger compactions. Lives on the store's loop.
#pragma once

#include <cstdint>

#include "proto/foundation/runtime/worker.h"
#include "server/daemon/disk/databases.h"

namespace kvd::server {

class StateShape {
 public:
  // Both outlive it, and `databases` outlives the worker's jobs.
  StateShape(Worker* worker, Databases* databases) : worker_(worker), databases_(databases) {}

  // Call once a second. `spare_bytes`: see DiskRoom::BytesToSpare.
  void Watch(int64_t spare_bytes);

 private:
  Worker* const worker_;
  Databases* const databases_;
  bool large_ = false;
};

}  // namespace kvd::server
