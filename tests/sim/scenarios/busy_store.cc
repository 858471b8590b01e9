#include "tests/sim/scenarios/busy_store.h"

#include <algorithm>

#include "server/request/protocol/admitted_item.h"
#include "server/request/protocol/request_cost.h"

namespace kvd::sim {

class BusyStore::Item : public service::AdmittedItem {
 public:
  Item(BusyStore* store, admission::ConnectionPtr connection, service::ItemCallback done)
      : AdmittedItem(std::move(connection)), store_(store), done_(std::move(done)) {}

 private:
  void Execute(RequestItem item, service::ItemCallback done) override {
    executing_ = true;
    store_->Execute(std::move(item), std::move(done));
    executing_ = false;
  }
  // The response is sent at 100 MB/s.
  void Respond(ResponseItem response) override {
    DelayedReads& delayed = store_->delayed_reads_;
    if (!executing_ && response.ByteSizeLong() >= admission::kLargeMessageBytes)
      ++(store_->in_turn_ ? delayed.in_turns : delayed.outside_turns);
    store_->scheduler_->After(TimeToTransfer(response.ByteSizeLong(), 100'000'000),
                              [self = shared_from_this()] {});
    done_(std::move(response));
  }

  BusyStore* const store_;
  const service::ItemCallback done_;
  bool executing_ = false;
};

BusyStore::BusyStore(Scheduler* scheduler, SimNetwork* network, NodeStore* store,
                     const BusyOptions& options)
    : scheduler_(scheduler),
      store_(store),
      options_(options),
      queue_(std::make_shared<admission::RequestQueue>(loop(), options.queue)) {
  queue_->set_on_ready([this] { RunSoon(); });
  store->node().dispatcher().set_requests(queue_);
  network->endpoints[store->id().value()].on_request = [this](service::RequestItem item,
                                                              service::ItemCallback done) {
    const v1::RequestHeader* header = service::HeaderOf(item);
    bool passed_on = header != nullptr && header->forwarded();
    if (!passed_on) return Ask("a client", std::move(item), std::move(done));
    // A store's pipeline carries the requests of a turn in one message. Single arrivals would each
    // take a sync, because the simulated log has no group commit.
    constexpr Duration kTurn = milliseconds(2);
    scheduler_->After(kTurn - scheduler_->now().time_since_epoch() % kTurn,
                      [this, item = std::move(item), done = std::move(done)]() mutable {
                        Ask("a store", std::move(item), std::move(done));
                      });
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
    v1::RequestHeader* header = MutableHeaderOf(&item);
    auto from = header->forwarded()
                    ? queue_->ConnectForwarded(header->owner(), connection)
                    : queue_->Connect(admission::OwnerKind::kConnection, connection, connection);
    header->set_owner(from->owner->id);
    admission::Cost cost = service::CostOf(item);
    std::make_shared<Item>(this, from, std::move(done))->Start(std::move(item), cost);
  });
}

// Requests run for two milliseconds, as in a turn of CqLoop, and the Raft log writes what they ask
// for together. Then what has arrived meanwhile, and timers, go first.
void BusyStore::RunSoon() {
  if (runs_soon_ || !queue_->ready()) return;
  runs_soon_ = true;
  loop()->Post([this] {
    runs_soon_ = false;
    in_turn_ = true;
    for (Duration used{}; used < milliseconds(2) && queue_->ready(); used += options_.request)
      queue_->RunOne();
    queue_->CheckState();
    in_turn_ = false;
    RunSoon();
  });
}

}  // namespace kvd::sim
