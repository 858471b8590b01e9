// Measures one store's share of the load. Lives on the store's loop.
#pragma once

#include <functional>
#include <utility>

#include "kvd/v1/monitor.pb.h"
#include "server/cluster/replicas/groups.h"
#include "server/http/metrics.h"
#include "server/monitor/process_usage.h"

namespace kvd::monitor {

class LoadSampler {
 public:
  // The pointers outlive it.
  LoadSampler(Loop* loop, StoreId store, node::Groups* groups, const service::Metrics* metrics,
              std::function<uint64_t()> disk_bytes)
      : loop_(loop),
        store_(store),
        groups_(groups),
        metrics_(metrics),
        disk_bytes_(std::move(disk_bytes)),
        taken_at_(loop->Now()) {}

  // The rates since the last call.
  v1::LoadStep Take();

 private:
  void TakeKeys(double seconds, v1::LoadStep* step);

  Loop* const loop_;
  const StoreId store_;
  node::Groups* const groups_;
  const service::Metrics* const metrics_;
  const std::function<uint64_t()> disk_bytes_;
  MonotonicTime taken_at_;
  service::Metrics::Totals totals_;            // at that time
  ProcessUsage process_ = ReadProcessUsage();  // likewise
};

}  // namespace kvd::monitor
