// A simulated store of which requests take time: each holds its loop up for a while, and so does
// each entry that is applied. Requests wait in a RequestQueue, as in production; messages between
// stores and timers wait only for what runs.
#pragma once

#include <string>

#include "server/admission/request_queue.h"
#include "tests/sim/harness/node_store.h"

namespace kvd::sim {

struct BusyOptions {
  Duration request = std::chrono::microseconds(50);
  Duration entry = std::chrono::microseconds(20);
  // False: requests run in the order in which they come, all of them before any later message.
  bool in_turns = true;
  admission::QueueOptions queue;
};

class BusyStore {
 public:
  // From now on what clients and other stores ask of `store` comes here. It must not crash, and
  // all given must outlive this.
  BusyStore(Scheduler* scheduler, SimNetwork* network, NodeStore* store,
            const BusyOptions& options = {});

  // A request that has arrived over this connection.
  void Ask(const std::string& connection, service::RequestItem item, service::ItemCallback done);

  // Must be cleared before the store is destroyed.
  admission::RequestQueue& queue() { return *queue_; }
  // The requests with a large response that did not complete in their first turn.
  struct DelayedReads {
    int in_turns = 0;
    int outside_turns = 0;
  };
  const DelayedReads& delayed_reads() const { return delayed_reads_; }

 private:
  class Item;

  SimLoop* loop() const { return store_->process().loop.get(); }
  void Execute(service::RequestItem item, service::ItemCallback done);
  void RunSoon();
  // Nothing else runs on the loop for so long.
  void Work(Duration duration);

  Scheduler* const scheduler_;
  NodeStore* const store_;
  const BusyOptions options_;
  const std::shared_ptr<admission::RequestQueue> queue_;
  bool runs_soon_ = false;
  bool in_turn_ = false;
  DelayedReads delayed_reads_;
  MonotonicTime busy_until_ = kLongAgo;
};

}  // namespace kvd::sim
