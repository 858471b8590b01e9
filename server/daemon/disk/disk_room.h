// The room on the store's disk: watched, made when it is short, and told of.
// docs/internals/disk-space.md. Lives on the loop of the host that it is started with.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <vector>

#include "kvd/v1/cluster.pb.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "server/cluster/replicas/load_report.h"
#include "server/daemon/disk/cache_release.h"
#include "server/daemon/disk/databases.h"
#include "server/daemon/disk/large_values.h"
#include "server/daemon/disk/log_buffer.h"
#include "server/daemon/disk/reclaimer.h"
#include "server/daemon/disk/state_shape.h"
#include "server/group/maintenance/disk_watch.h"
#include "server/http/metrics.h"

namespace kvd::server {

class DiskRoom {
 public:
  // All arguments outlive it. The databases are open.
  DiskRoom(Loop* loop, Databases* databases, const DataDirectory* directory);

  // `readers`: the loops that read the state.
  void Start(raft::HostSet* host, const std::vector<Loop*>& readers);
  // Call once a second, from Start to Stop. `replicated`: a group of this store has another
  // replica.
  void Watch(uint32_t cluster_version, bool replicated);
  // Before the host ends.
  void Stop();
  // Ends compactions that were asked for, which may have minutes before them, and waits for the
  // worker. Off the loop, which has ended.
  void StopWorker();

  // From Start to Stop.
  const storage::DiskGuard& guard() const { return watch_->guard(); }
  // Free bytes beyond those at which data would be refused; negative if there are fewer.
  // From Start to Stop.
  int64_t BytesToSpare() const;
  raft::DiskPressure Pressure(uint32_t cluster_version) const;
  // The sizes of the directories of both databases, which are measured about once a second.
  uint64_t data_bytes() const { return data_bytes_; }
  uint64_t log_bytes() const { return log_bytes_; }
  // For the controller.
  node::DiskSpace Space() const;
  // From Start to Stop.
  void Fill(v1::StatusResponse* out) const;
  void Collect(service::Metrics* metrics) const;

  // Returns the space of an erased replica in the background.
  void CompactErased(GroupId group);

 private:
  // Waits for the disk.
  void MeasureDirectories();

  Loop* const loop_;
  Databases* const databases_;
  const DataDirectory* const directory_;
  std::atomic<uint64_t> data_bytes_ = 0;
  std::atomic<uint64_t> log_bytes_ = 0;
  // The loop sets the maximum while a measurement is in progress.
  std::atomic<std::chrono::steady_clock::time_point> next_measurement_{};
  ThreadWorker meter_;  // `worker_` may compact for minutes
  ThreadWorker worker_;
  CacheRelease cache_release_{&worker_, databases_};
  LogBuffer log_buffer_{&worker_, databases_};
  StateShape state_shape_{&worker_, databases_};
  std::unique_ptr<Reclaimer> reclaimer_;
  std::unique_ptr<LargeValues> large_values_;
  std::unique_ptr<shard::DiskWatch> watch_;
};

}  // namespace kvd::server
