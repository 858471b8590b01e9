// Records the load history. Every store samples its share at the end of a step. The stores of the
// controller then collect all shares, each for itself, so their records need no leader and survive
// the loss of all but one of them. Lives on the store's loop.
#pragma once

#include "server/monitor/history/load_history.h"
#include "server/monitor/load_sampler.h"
#include "server/monitor/peer_calls.h"

namespace kvd::monitor {

class LoadRecorder {
 public:
  // The pointers outlive it.
  LoadRecorder(Loop* loop, PeerCalls* peers, LoadSampler sampler)
      : loop_(loop), peers_(peers), sampler_(std::move(sampler)), history_(loop->WallMillis()) {}

  // Schedules the next sample.
  void Start();
  void Stop();
  void Read(const v1::GetLoadRequest& request,
            const std::function<void(v1::GetLoadResponse)>& done);

 private:
  void Collect();

  Loop* const loop_;
  PeerCalls* const peers_;
  LoadSampler sampler_;
  LoadHistory history_;
  v1::LoadStep share_;  // of the latest step; without stores before the first one
  std::unique_ptr<Timer> sample_timer_, collect_timer_;
};

}  // namespace kvd::monitor
