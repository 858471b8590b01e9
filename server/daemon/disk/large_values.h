// The store's background work for large values: enables blob files and collects their garbage. See
// docs/internals/large-values.md. Lives on the loop; the work is done on a worker.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/worker.h"
#include "raft/rocks/compaction_pace.h"
#include "server/daemon/disk/databases.h"

namespace kvd::server {

class LargeValues {
 public:
  struct Conditions {
    uint32_t cluster_version = 0;
    int64_t spare_bytes = 0;  // DiskRoom::BytesToSpare
  };

  // All outlive the worker's jobs. `readers`: the loops that read the state.
  LargeValues(Loop* loop, std::vector<Loop*> readers, Worker* worker, Databases* databases);

  // Call once a second.
  void Watch(const Conditions& now);

 private:
  void CollectGarbage();
  void OnCollected(uint64_t examined_bytes);

  Loop* const loop_;
  const std::vector<Loop*> readers_;
  Worker* const worker_;
  Databases* const databases_;
  bool enabled_ = false;

  // Shared with the running pass; 0 while the disk is short of space.
  const std::shared_ptr<std::atomic<uint64_t>> spare_bytes_ =
      std::make_shared<std::atomic<uint64_t>>();
  bool collecting_ = false;
  bool examining_ = false;  // the running pass looks for garbage
  // A pass uses spare CPU time, until the blob files have grown to this size.
  uint64_t hurry_from_bytes_ = 0;
  std::optional<raft::Hurry> hurry_;
  MonotonicTime next_pass_ = kLongAgo;
  // Of the last pass that looked for garbage: RocksDB's last write before it, its end, the live
  // blob bytes then, and the pause that its compactions require.
  uint64_t examined_sequence_ = 0;
  MonotonicTime examined_at_ = kLongAgo;
  uint64_t examined_live_bytes_ = 0;
  Duration pause_{};
  int backoff_ = 1;  // multiplies the pause while the live blob bytes do not change
  Lifetime lifetime_;
};

}  // namespace kvd::server
