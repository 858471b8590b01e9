#include "tests/sim/scenarios/busy_store.h"

#include <algorithm>

#include "server/request/protocol/request_cost.h"

namespace kvd::sim {

BusyStore::BusyStore(Scheduler* scheduler, SimNetwork* network, NodeStore* store,
                     const BusyOptions& options)
    : scheduler_(scheduler), store_(store), options_(options), queue_(loop()) {
  network->endpoints[store->id().value()].on_request = [this](service::RequestItem item,
                                                              service::ItemCallback done) {
    const v1::RequestHeader* header = service::HeaderOf(item);
    bool passed_on = header != nullptr && header->forwarded();
    Ask(passed_on ? "a store" : "a client", std::move(item), std::move(done));
  };
  store->on_applied = [this, before = std::move(store->on_applied)](
                          NodeStore& store, GroupId group, const raft::Entry& entry,
                          const shard::CommandResult& result) {
    if (before) before(store, group, entry, result);
    Work(options_.entry);
  };
}

void BusyStore::Work(Duration duration) {
  busy_until_ = std::max(busy_until_, scheduler_->now()) + duration;
  loop()->PauseUntil(busy_until_);
}

void BusyStore::Execute(service::RequestItem item, service::ItemCallback done) {
  Work(options_.request);
  store_->node().dispatcher().Execute(std::move(item), std::move(done));
}

void BusyStore::Ask(const std::string& connection, service::RequestItem item,
                    service::ItemCallback done) {
  loop()->Post([this, connection, item = std::move(item), done = std::move(done)]() mutable {
    if (!options_.in_turns) return Execute(std::move(item), std::move(done));
    RequestQueue::ConnectionPtr from = queue_.Of(connection);
    queue_.Add(from, [this, from, item = std::move(item), done = std::move(done)]() mutable {
      RequestCost cost = service::CostOf(item);
      queue_.Begin(from.get(), cost);
      Execute(std::move(item), [this, from, cost, done = std::move(done)](auto answer) {
        queue_.End(from, cost);
        RunSoon();
        done(std::move(answer));
      });
    });
    RunSoon();
  });
}

// Requests run for two milliseconds, as in a turn of CqLoop, and the Raft log writes what they ask
// for together. Then what has arrived meanwhile, and timers, go first.
void BusyStore::RunSoon() {
  if (runs_soon_ || !queue_.ready()) return;
  runs_soon_ = true;
  loop()->Post([this] {
    runs_soon_ = false;
    for (Duration used{}; used < milliseconds(2) && queue_.ready(); used += options_.request)
      queue_.RunOne();
    RunSoon();
  });
}

}  // namespace kvd::sim
