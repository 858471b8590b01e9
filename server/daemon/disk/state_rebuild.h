// A damaged state is given up and rebuilt from the other replicas: noted here while the store runs,
// given up at the next start before the engine opens (group_states.h), and then fetched like any
// state that is behind its log. The process is replaced in between, so that nothing of what it had
// in memory, in caches or open survives: a crash at any moment does the same. Lives on the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "proto/foundation/runtime/worker.h"
#include "server/daemon/monitoring/host_view.h"
#include "server/datadir/state_files.h"
#include "server/group/maintenance/rebuilder.h"
#include "server/http/metrics.h"

namespace kvd::server {

class StateRebuild {
 public:
  struct Options {
    std::string directory;             // the store's
    bool given_up = false;             // GroupStates has given a state up
    std::function<void()> start_anew;  // as in ServerOptions
  };
  // All given outlive it.
  StateRebuild(Loop* loop, raft::HostSet* host, Worker* worker, Options options);

  // Takes reports of damage.
  shard::Rebuilder* rebuilder() { return &rebuilder_; }
  // Looks whether the states of all groups here are there, and removes then what they replace. Once
  // a second.
  void Watch(const std::vector<GroupView>& groups);
  void Collect(service::Metrics* metrics) const;
  // Before the host ends.
  void Stop() { rebuilder_.Stop(); }

 private:
  [[noreturn]] void GoOut(const std::string& damage) const;

  const Options options_;
  const StateFiles files_;
  Worker* const worker_;
  shard::Rebuilder rebuilder_;
  uint64_t total_ = 0;  // states that were ever given up here
  bool waiting_;        // for a state that was given up, or is missing
  uint64_t seconds_waiting_ = 0;
  bool old_state_kept_ = false;  // data.damaged/ is there, and to be removed
};

}  // namespace kvd::server
