// Keeps the loops from writing to an engine while another thread stops its writers, as RocksDB does
// for an ingestion. A loop checks closed() and writes within one task. Thread-safe.
#pragma once

#include <atomic>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::storage {

class WriteGate {
 public:
  // The loops outlive all calls of WhileClosed.
  void SetLoops(std::vector<Loop*> loops);

  bool closed() const { return closers_ > 0; }
  // Closes the gate, waits until each loop has ended its current task, and calls `work`. A loop
  // that calls it does not wait. Requires: the caller holds no lock that a loop needs.
  absl::Status WhileClosed(absl::FunctionRef<absl::Status()> work);

 private:
  std::atomic<int> closers_ = 0;
  Mutex mutex_;
  std::vector<Loop*> loops_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::storage
