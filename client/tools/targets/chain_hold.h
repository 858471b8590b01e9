// Keeps the retention and `backup prune`, of any cluster, from deleting a chain while it is read.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proto/archive/catalog.h"
#include "proto/foundation/runtime/periodic_thread.h"

namespace kvd::backup {

class ChainHold {
 public:
  // Holds the link's chain until it is destroyed. Does nothing for a local backup.
  // `remote`: the link is read through the stores.
  ChainHold(const Link& link, bool remote);
  ~ChainHold() { Release(); }
  ChainHold(const ChainHold&) = delete;
  ChainHold& operator=(const ChainHold&) = delete;

  // An error if the chain is not held, as in a read-only target.
  const absl::Status& status() const { return status_; }
  void Release();

 private:
  absl::Status Renew();

  const Archive archive_;
  const uint64_t chain_;
  std::vector<std::string> names_;  // of the written holds
  absl::Status status_;
  std::optional<PeriodicThread> renewer_;
};

// This machine's time, as a timestamp.
uint64_t WallTimestamp();

}  // namespace kvd::backup
