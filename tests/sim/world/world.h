// A whole simulated cluster that looks after itself: a controller, groups that it makes, shards
// that are split, merged and moved while clients use them, stores that come, drain and crash, disks
// that are slow, full, damaged or lost. That at most one group serves a key, and that it has all
// acknowledged writes of it, is checked after every event, histories and the agreement of
// controller and groups at the end. Everything follows from the seed; some seeds are calm.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/harness/fault_points.h"
#include "tests/sim/harness/node_store.h"
#include "tests/sim/workloads/ending_keys.h"
#include "tests/sim/workloads/lease_holders.h"
#include "tests/sim/workloads/list_appends.h"
#include "tests/sim/workloads/shard_oracle.h"
#include "tests/sim/workloads/transfers.h"
#include "tests/sim/workloads/workload.h"
#include "tests/sim/world/bulk_work.h"
#include "tests/sim/world/job_work.h"
#include "tests/sim/world/output_work.h"
#include "tests/sim/world/watches.h"
#include "tests/sim/world/world_report.h"

namespace kvd::sim {

struct WorldOptions {
  uint64_t seed = 1;
  int stores = 3;  // 0: by the seed
  Duration duration = std::chrono::seconds(10);
  bool faults = true;
  bool operations = true;  // splits, merges, moves and drains at random
  bool by_hand = false;    // the scheduler begins nothing
  int clients = 3;         // 0: none
  bool outputs = false;    // some are published, step by step
  bool jobs = false;       // MapReduce jobs run, and publish theirs
  Duration retention{};    // of history; 0: by the seed
  bool bulk = false;       // clients make bulk changes
  // Stores have several loops. They start at the version before batched entries, and are upgraded.
  bool upgrade = false;
  bool watches = true;  // clients watch the keys, and read their history
  uint32_t cores = 4;   // of each store; the cluster has a data group for every four
  // Of another cluster that runs in the same time; null: the world has its own. It outlives the
  // world.
  Scheduler* scheduler = nullptr;
};

// What a scan or a multi-get gave.
struct WorldRead {
  KeyRange range;
  std::vector<std::string> keys;  // of a multi-get; else empty
  bool reverse = false;
  uint64_t limit = 0;  // rows; 0: all
  MonotonicTime began;
  Timestamp at;
  std::vector<std::pair<std::string, std::string>> rows;
  MonotonicTime ended;
  bool past = false;  // the request has named its timestamp
};

// A workload that is defined outside this library. World::Run calls the functions in this order.
class ExtraWork {
 public:
  virtual ~ExtraWork() = default;
  // Before the first fault. May run the world.
  virtual void SetUp() = 0;
  // `faults`: the world has faults, and the workload may add its own.
  virtual void Start(bool faults) = 0;
  // The faults end.
  virtual void Stop() = 0;
  // The cluster is recovering, and clients still write. May run the world.
  virtual void Finish() = 0;
  // The cluster is idle.
  virtual void Check() = 0;
};

class World {
 public:
  explicit World(const WorldOptions& options);
  ~World();

  // Operations, clients and faults; then none, until everything is settled; then all checks. Aborts
  // if anything is wrong.
  WorldReport Run(ExtraWork* extra = nullptr);

  // Pieces, for scenarios that steer by themselves.
  Scheduler& scheduler() { return scheduler_; }
  SimNetwork& network() { return network_; }
  SimTargets& targets() { return targets_; }
  Duration retention() const { return store_options_.group.retention; }
  WorldReport& report() { return report_; }
  std::map<StoreId, std::unique_ptr<NodeStore>>& stores() { return stores_; }
  NodeStore& store(uint64_t id) { return *stores_.at(StoreId(id)); }
  std::vector<std::unique_ptr<SimClient>>& clients() { return clients_; }
  // The store that leads the controller, or a group; null if none does.
  NodeStore* Leader(GroupId group = shardctrler::kControllerGroup);
  // As the controller's leader knows it. Null if there is none.
  const shardctrler::State* state();
  void Elapse(Duration duration) { scheduler_.RunUntil(scheduler_.now() + duration); }
  // Until `condition` holds or `limit` has passed; whether it holds.
  bool Await(const std::function<bool()>& condition, Duration limit = std::chrono::seconds(20));
  // A store joins, at an address of its own; soon, or later under faults.
  void AddStore();
  // What becomes of a store whose disk is lost: it is back at its address, empty, as `kvd --join`
  // on an empty directory, or knowing who it was; or another one comes elsewhere, and an operator
  // gives the lost one up, or nobody does until it was silent for long.
  enum class Loss { kBack, kBackKnowing, kGivenUp, kForgotten };
  // The store ends and everything on its disk is gone.
  void LoseDisk(StoreId id, Loss loss);
  // Whether the store may lose what it acknowledged: everybody has all of it, and each group that
  // has a replica there has three voters at least.
  bool CanSpare(const NodeStore& store);
  size_t StoresThere() const;  // whose disks are not lost
  // All replicas of the group are on lost disks, and it is about to be restarted without its data.
  void NoteLost(GroupId group) { oracle_.Lost(group); }
  // Has the controller's leader take a command, if there is one. `done` may come late or never.
  void Control(const shardctrler::Command& command,
               std::function<void(absl::StatusOr<shardctrler::Result>)> done = {});
  // The same, until it is accepted or refused. UNAVAILABLE if there is no leader for long.
  absl::StatusOr<shardctrler::Result> ControlNow(const shardctrler::Command& command);
  // Until the operation is over: how it ended.
  shardctrler::Phase AwaitOperation(OperationId id, Duration limit = std::chrono::seconds(30));
  // At that store; what it gives is compared with what was written. Requires: it runs.
  void Scan(NodeStore& store, const v1::ScanRequest& request);
  void MultiGet(NodeStore& store, const std::vector<std::string>& keys);
  // world_outputs.cc
  // Its disk is not lost; it need not run.
  NodeStore& AnyStoreThere(Random& random);
  // Through whichever store; `done` may never be called.
  void SendOutputStep(Random& random, GroupId group, const OutputStep& step,
                      const std::function<void(absl::StatusOr<OutputAnswer>)>& done);
  // Tells groups that all jobs are over that were submitted before `below`. To be called until all
  // have heard it: true.
  bool SweepOutputs(Random& random, Timestamp below,
                    const std::shared_ptr<std::map<GroupId, bool>>& told);
  // Splits the shard of a key there, or moves it.
  void Reshape(Random& random, const std::string& key);

  // The scans and multi-gets since the last call. Check then ignores them.
  std::vector<WorldRead> TakeReads() { return std::exchange(scans_, {}); }

  // Usually waits until groups have three voters, and sometimes spreads the keys over them.
  void MaybeGrow();
  // Starts the faults and the operations that the options allow. Returns whether there are faults.
  bool StartFaults();
  void StopFaults();
  // Heals the cluster, and gives up the stores that stay lost. Runs the world.
  void Recover();
  void StartClients(int count);
  void StopClients();
  void Heal();
  // Nothing is open and the controller wants nothing, groups have leaders and their replicas agree.
  // A follower may be `lag` entries behind its leader.
  bool Settled(uint64_t lag = 0);
  bool clocks_beyond_bound() const { return clocks_beyond_bound_; }
  void Settle(Duration limit = std::chrono::seconds(120), uint64_t lag = 0);
  // The replicas of each group hash their state at one index, by a replicated command, and get the
  // same. What has decayed unnoticed is found at the latest now, and rebuilt. Requires: Settled.
  void VerifyReplicas();
  // Histories, agreement between controller and groups, equal replicas.
  void Check();
  std::string Describe();
  const ShardOracle& oracle() const { return oracle_; }
  const FaultPointCoverage& coverage() const { return fault_points_.coverage(); }

  // Hooks of further checkers, as in NodeStore, for all stores.
  std::function<void(GroupId, const raft::Entry&, const shard::CommandResult&)> on_applied;
  std::function<void(NodeStore&)> after_turn;

 private:
  // The prefix of the keys that operations and watches aim at.
  std::string BusyPrefix() const { return options_.bulk && options_.clients == 0 ? "y" : "k"; }
  void DrawOptions();
  void DrawLayerLimits();
  NodeStore& MakeStore(StoreId id, const std::string& address, uint64_t nonce);
  void Bootstrap();
  void Join(Node at, StoreId before, bool knows);
  void AskToJoin(uint64_t nonce);
  void AfterEvent();
  // Adds the counters of the network, the stores and the clients to the report.
  void CompleteReport();
  size_t StoresServing();  // and are not drained
  // Every group has three voters at least.
  bool Grown();
  NodeStore& AnyStore(Random& random);

  // world_faults.cc
  void ScheduleFault();
  void StartLater(StoreId id);
  void ScheduleUpgrades();
  void CutSomething();
  void ScheduleClock();
  void SetAllAhead();
  void NoteWallClocksUsed(NodeStore& store);
  void CheckLeases(NodeStore& store);

  // world_disks.cc
  void ScheduleDisk();
  void FillDisk(NodeStore& store);
  void ScheduleDamage();
  void DamageLog(NodeStore& store);
  void DamageTwoStates();
  void Verify(GroupId group, uint64_t verification);
  bool VerifyOnce();
  bool VerifyGroup(GroupId group);
  void CheckOthersKeepTheirs(NodeStore& leaving);

  // world_lost.cc
  void ScheduleLoss();
  bool Survives(StoreId without);
  void Insist(const shardctrler::Command& command, std::function<void()> done = {});
  void GiveUp(StoreId id);
  void GiveUpTheForgotten();

  // world_copies.cc
  void ScheduleCopy();
  void PutBack(StoreId id, const NodeStore::Copy& copy);
  bool IsKnownToBeOld(const NodeStore& store, const NodeStore::Copy& copy) const;

  // world_work.cc
  void ScheduleOperation();
  void Operate();
  void Spread();
  shardctrler::Command DrainOrBack();
  void ScheduleScan();
  // Clients of what only newer clusters can do, once all stores know that the cluster can.
  void StartNewerClients();
  void StartEndingKeys();
  void StartLeaseHolders();
  void StartTransfers();
  // Tells their clients how long a group had no leader.
  void WatchLeaders();
  void ReadOn(service::ScanReader* reader, const std::shared_ptr<WorldRead>& scan);

  // world_checks.cc and world_reads.cc
  void CheckAgreement(const shardctrler::State& state);
  void CheckReplicas(GroupId group, const shardctrler::Group& record);
  void CountOperations(const shardctrler::State& state);
  void CheckReads();
  void ReadEverything();
  void CheckEndingKeys();
  void CheckLeases();
  void CheckLists();
  void CheckTransfers();
  void CheckWatches();

  const WorldOptions options_;
  Scheduler own_scheduler_;
  Scheduler& scheduler_;
  SimNetwork network_;
  SimTargets targets_;
  FaultPoints fault_points_;
  ShardOracle oracle_;
  NodeStoreOptions store_options_;
  NetworkFaults network_faults_;
  std::function<void()> other_after_event_;  // of the world that shares the scheduler
  double fault_rate_ = 1;
  bool clocks_beyond_bound_ = false;
  bool crowded_ = false;  // has many shards
  bool faulting_ = false;
  bool working_ = false;                 // operations and scans are begun
  std::unique_ptr<OutputWork> outputs_;  // null: none
  std::unique_ptr<JobWork> jobs_;        // likewise
  std::unique_ptr<BulkWork> bulk_;       // likewise
  std::map<StoreId, std::unique_ptr<NodeStore>> stores_;
  struct Joining {
    Node at;
    StoreId before;  // who was in its place; 0: nobody
    bool knows;      // who it was
    StoreId id;      // 0: on its way
  };
  std::map<uint64_t, Joining> joined_;  // by nonce
  std::vector<std::unique_ptr<SimClient>> clients_;
  std::vector<std::unique_ptr<EndingKeys>> ending_keys_;
  std::vector<std::unique_ptr<LeaseHolder>> lease_holders_;
  std::vector<std::unique_ptr<ListAppends>> list_appends_;
  std::vector<std::unique_ptr<Transfers>> transfers_;
  std::unique_ptr<Watches> watches_;
  // Of their own, so that what is drawn for one kind of fault leaves the others as they are.
  Random operation_random_;
  Random clock_random_;
  Random disk_random_;
  Random damage_random_;
  Random loss_random_;
  Random copy_random_;
  std::vector<StoreId> forgotten_;  // lost, and nobody has given them up
  std::vector<WorldRead> scans_;
  WorldReport report_;
};

}  // namespace kvd::sim
