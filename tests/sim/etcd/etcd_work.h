// Clients of etcd's API in a simulated world: writes, transactions, reads now and in the past,
// leases, compactions, kvd's own writes of the same keys, and watches that stall and move from
// store to store.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>

#include "etcd/watch.pb.h"
#include "tests/sim/etcd/etcd_calls.h"
#include "tests/sim/etcd/etcd_history.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

class EtcdWork {
 public:
  static constexpr std::chrono::seconds kLeaseTime{2};

  // Has the keyspace made at once. `world` outlives it.
  EtcdWork(World* world, uint64_t seed, const std::string& keyspace = kDefaultKeyspace);

  // Ends all activity, before the keyspace is deleted.
  void Stop() { stopped_ = true; }
  const KeyspaceSpec& spec() const { return spec_; }

  bool open() const { return known_ != 0; }
  // Begins requests for so long.
  void Run(Duration duration) { until_ = world_->scheduler().now() + duration; }
  // Once the world is whole again: waits for the watches. Empty, or what is wrong.
  std::string Finish();
  // From asking for a lease to the delete of its key, in real time.
  Duration shortest_lease() const { return shortest_lease_; }
  const EtcdHistory& history() const { return history_; }

 private:
  struct Watcher {
    int64_t next = 2;  // revision
    std::shared_ptr<SimReply<etcdserverpb::WatchResponse>> reply;
    std::weak_ptr<etcd::Call> call;
    StoreId store;
    uint64_t starts = 0;  // of that store when the call began
  };

  void Tick();
  void Prepare(NodeStore& store);
  void PrepareNamed(const shardctrler::State& state, NodeStore& store);
  std::string CheckIndex();
  void Begin(NodeStore& store);
  std::string AnyKey();
  void Put(const std::string& key, int64_t lease, etcdserverpb::RequestOp* op);
  void Transact(NodeStore& store, const etcdserverpb::TxnRequest& request);
  void Range(NodeStore& store);
  void PutWithLease(NodeStore& store);
  void WriteAsKvd(NodeStore& store);
  void Compact(NodeStore& store);
  void Tend(size_t watch, NodeStore& store);
  void Watch(size_t watch, NodeStore& store);
  void Take(size_t watch, const etcdserverpb::WatchResponse& response);

  World* const world_;
  Random random_;
  KeyspaceSpec spec_;
  bool stopped_ = false;
  MonotonicTime until_ = kLongAgo;
  EtcdHistory history_;
  std::deque<Watcher> watchers_;
  int64_t known_ = 0;                        // the highest revision that a client was told
  std::map<std::string, int64_t> changed_;   // of each key, as a watch told it
  std::map<int64_t, MonotonicTime> leases_;  // when each was asked for
  Duration shortest_lease_ = kLeaseTime;
  uint64_t values_ = 0;
  std::string wrong_;
};

}  // namespace kvd::sim
