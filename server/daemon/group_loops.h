// The loops on which the store's groups live, and clients' requests are answered. Each has its own
// connections. There may be one: the store's own loop, which then is the only one.
//
// With several the store's own loop looks after all groups, in turns with the others
// (proto/foundation/runtime/loop_gate.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "proto/foundation/runtime/loop_gate.h"
#include "server/daemon/grpc_port.h"
#include "server/daemon/loop_thread.h"

namespace kvd::server {

class GroupLoops {
 public:
  // `store`: the store's own, which has not been started. Both outlive this.
  GroupLoops(size_t count, LoopThread* store, GrpcPort* port);

  size_t size() const { return loops_.size(); }
  const LoopThread& at(size_t i) const { return *loops_[i]; }
  std::vector<CqLoop*> all() const;
  // Those apart from the store's own start and end with it: Start before it, Stop after port->Stop.
  void Start();
  // Ends the store's own loop as well.
  void Stop();
  // Of all, the store's own too: CqLoop::late_turns.
  uint64_t late_turns() const;
  // All loops, including the store's own. Requires: they run.
  std::vector<StallDetector::Subject> subjects() const;

 private:
  LoopThread* const store_;
  std::vector<std::unique_ptr<GroupGate>> gates_;
  std::unique_ptr<StoreGate> store_gate_;
  std::vector<std::unique_ptr<LoopThread>> own_;
  std::vector<LoopThread*> loops_;  // those of own_, or store_
};

}  // namespace kvd::server
