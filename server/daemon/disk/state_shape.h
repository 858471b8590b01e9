// Enlarges the write buffers and the levels of a state that holds much data, while the disk has
// room for their larger compactions, and further while the state is written but hardly read. Lives
// on the store's loop.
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
  bool large() const { return shape_ != Shape::kSmall; }

 private:
  using Shape = storage::RocksEngine::Shape;

  bool IsLoading();

  Worker* const worker_;
  Databases* const databases_;
  Shape shape_ = Shape::kSmall;
  uint64_t log_bytes_ = 0;  // at the previous call
  int load_score_ = 0;      // rises in a second with many writes and few reads, and else falls
};

}  // namespace kvd::server
