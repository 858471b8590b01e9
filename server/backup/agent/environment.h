// The I/O of a store's backup tasks. The daemon and the simulator each implement it.
#pragma once

#include <cstddef>
#include <string>

#include "proto/archive/archive.h"
#include "proto/foundation/runtime/worker.h"

namespace kvd::backup {

// Called on the store's loop. Does not block.
class Environment {
 public:
  static constexpr size_t kWorkersMax = 8;

  virtual ~Environment() = default;

  // FAILED_PRECONDITION unless the operator has allowed the target, which is normalised.
  virtual absl::StatusOr<Archive> OpenTarget(const std::string& target) = 0;
  // Requires: index < kWorkersMax.
  virtual Worker* worker(size_t index) = 0;
  // For the store's log.
  virtual void Warn(const std::string& message) = 0;
};

}  // namespace kvd::backup
