// Looks at the store's disk ten times a second, and as often as so much was taken in that it
// matters; keeps the reserve, bounds compactions, and tells the host, which tells the other stores.
// Lives on the store's loop.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "raft/host/host_set.h"
#include "server/storage/engine/disk_guard.h"

namespace kvd::shard {

class DiskWatch {
 public:
  // All given outlive it. `reclaim` is told at each look whether room is short, to get some back;
  // but not while compactions that are under way do.
  DiskWatch(Loop* loop, raft::HostSet* host, storage::Disk* disk, const storage::DiskMarks& marks,
            std::function<void(bool)> reclaim);
  ~DiskWatch();

  const storage::DiskGuard& guard() const { return guard_; }

 private:
  void Look();
  storage::DiskReading Read() const;
  bool CompactionsMakeRoom();
  // On the loop of the host that took it in.
  void NoteTakenIn(size_t host, uint64_t bytes);

  Loop* const loop_;
  raft::HostSet* const host_;
  storage::Disk* const disk_;
  const std::function<void(bool)> reclaim_;
  storage::DiskGuard guard_;
  std::unique_ptr<Timer> timer_;
  MonotonicTime compacted_ = kLongAgo;  // a compaction was under way
  bool taken_in_ = false;               // anything since it looked last
  // The same by hosts on other loops, each of which writes its own.
  std::vector<uint64_t> taken_in_elsewhere_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::shard
