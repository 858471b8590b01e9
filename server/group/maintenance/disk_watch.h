// Looks at the store's disk ten times a second, and as often as so much was taken in that it
// matters; keeps the reserve, bounds compactions, and tells the host, which tells the other stores.
// Lives on the store's loop; a worker makes the calls to the file system.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop_worker.h"
#include "raft/host/host_set.h"
#include "server/storage/engine/disk_guard.h"

namespace kvd::shard {

class DiskWatch {
 public:
  // All given outlive it. `reclaim` is told at each look whether room is short, to get some back;
  // but not while compactions in progress do so. It waits for the first reading.
  DiskWatch(Loop* loop, Worker* worker, raft::HostSet* host, storage::Disk* disk,
            const storage::DiskMarks& marks, std::function<void(bool)> reclaim);
  ~DiskWatch();

  const storage::DiskGuard& guard() const { return guard_; }

 private:
  using Action = storage::DiskGuard::Action;

  // Starts a reading, unless one is in progress. The worker performs `action` first.
  void Look(Action action = Action::kNone);
  // Publishes a reading, and returns the action that it calls for.
  Action Take(const storage::DiskReading& reading);
  uint64_t PromisedBytes() const;
  bool CompactionsMakeRoom();
  // On the loop of the host that took it in.
  void NoteTakenIn(size_t host, uint64_t bytes);

  Loop* const loop_;
  const LoopWorker worker_;
  raft::HostSet* const host_;
  storage::Disk* const disk_;
  const std::function<void(bool)> reclaim_;
  storage::DiskGuard guard_;
  std::unique_ptr<Timer> timer_;
  MonotonicTime compacted_ = kLongAgo;  // a compaction was under way
  bool reading_ = false;
  bool active_ = false;    // bytes were accepted between the latest two readings
  uint64_t taken_in_ = 0;  // bytes since the latest reading began
  // The same by hosts on other loops, each of which writes its own.
  std::vector<uint64_t> taken_in_elsewhere_;
  Lifetime lifetime_;
};

}  // namespace kvd::shard
