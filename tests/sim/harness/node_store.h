// One simulated machine of a whole cluster: what is on its disks, and the kvd process that runs on
// it now and then, with as many groups as the controller gives it. Put together from the same
// components as the real one.
#pragma once

#include <memory>
#include <vector>

#include "server/group/maintenance/disk_watch.h"
#include "server/node/node.h"
#include "server/request/scan_reader.h"
#include "server/request/subscription.h"
#include "tests/sim/harness/sim_backups.h"
#include "tests/sim/harness/sim_jobs.h"
#include "tests/sim/harness/sim_store.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::sim {

struct NodeStoreOptions {
  raft::HostOptions host;
  shard::DataGroupOptions group;
  node::NodeOptions node;
  DiskFaults disk;
  double clock_rate = 1.0;
  int64_t wall_offset_ms = 0;
  double cold = 0;    // part of the stored pairs that is in no cache
  bool jobs = false;  // it has part in them
  size_t loops = 0;   // that its groups live on; 0: on the store's own
  // Outlives the store; null: the store runs no backup tasks.
  SimTargets* targets = nullptr;
};

// A running process; destroyed when it crashes.
struct NodeProcess {
  std::unique_ptr<SimLoop> loop;
  std::vector<std::unique_ptr<SimLoop>> group_loops;
  std::unique_ptr<SimDiskReader> disk_reader;
  std::unique_ptr<SimTransport> transport;
  std::unique_ptr<SimCaller> caller;
  std::vector<std::unique_ptr<SimCaller>> forwarders;  // of each loop with groups
  std::unique_ptr<SimLogStore> log_store;
  std::unique_ptr<raft::HostSet> host;
  std::unique_ptr<SimWorker> worker;
  std::unique_ptr<SnapshotWorkers> snapshot_workers;
  std::unique_ptr<shard::Verifier> verifier;
  std::unique_ptr<shard::Rebuilder> rebuilder;
  std::unique_ptr<SimWorker> disk_worker;
  std::unique_ptr<shard::DiskWatch> disk_watch;
  std::unique_ptr<node::Groups> groups;
  std::unique_ptr<SimJobs> jobs;
  std::unique_ptr<SimBackupHost> backups;
  std::unique_ptr<node::Node> node;
  std::unique_ptr<Timer> flush_timer;
  // Those that were begun here: one that is never answered ends with the process.
  std::vector<std::shared_ptr<service::ScanReader>> scans;
  std::vector<std::shared_ptr<watch::WatchReader>> watches;
  std::shared_ptr<watch::WatchDirectory> watch_directory =
      std::make_shared<watch::WatchDirectory>();
  std::vector<std::shared_ptr<watch::Subscription>> subscriptions;
  // A part of the daemon that a test has added. It ends first.
  std::shared_ptr<void> guest;

  ~NodeProcess();
};

class NodeStore {
 public:
  NodeStore(Scheduler* scheduler, SimNetwork* network, StoreId id, const NodeStoreOptions& options);
  ~NodeStore();

  // The first store of a cluster: it has the controller's group.
  void Format();
  // What it was told when it was let in.
  void Remember(const v1::RoutingResponse& known) { known_ = known; }
  void Start();
  // The process ends at once, and what was not synced is gone.
  void Crash();
  bool running() const { return process_ != nullptr; }

  // What lies on its disks now, as of a virtual machine's snapshot.
  struct Copy {
    LogDisk log_disk;
    storage::MemoryEngine engine;
    v1::RoutingResponse known;
    ClusterIdentity identity;
    uint32_t marked_version;
    node::SetAsideReplicas aside;
  };
  Copy TakeCopy() const;
  // Crashes; its disks are as they were then.
  void PutBack(const Copy& copy);
  // The highest count of another store's log syncs that this one knows of.
  uint64_t CountOf(StoreId store) const;
  // It was put back, and has not found out yet: whatever it says must not count.
  bool is_old_copy() const { return old_copy_; }
  // It has found out: its replicas are lost.
  bool knows_old_copy() const { return knows_old_copy_; }

  uint32_t program_version() const { return options_.node.program_version; }
  // Crashes; the next process supports the newest cluster version.
  void Upgrade() {
    if (running()) Crash();
    options_.node.program_version = kProgramClusterVersion;
  }

  // For the next process.
  void set_wall_offset_ms(int64_t offset) { options_.wall_offset_ms = offset; }
  // The next process is started at `address`, and told to join at `seeds`.
  void MoveTo(Node address, std::vector<std::string> seeds);

  // Crashes; what the groups' states were kept in is gone, the log is not.
  void LoseState();
  // The disks are gone too: this store is no more, see World::LoseDisk.
  void Lose();
  bool lost() const { return lost_; }
  // A part of some group's state decays; false if there is nothing that could. The process finds
  // out when it reads there.
  bool DamageState(Random& random);
  // What is stored at these places of a group's log can't be read any more.
  void DamageLog(GroupId group, const std::set<Index>& places);
  // Nothing that was acknowledged is missing on the disk, unnoticed or noticed, and every replica
  // that runs has its state.
  bool IsWhole() const;
  // Whether it lacks a state, or knows that one is damaged.
  bool Mends() const;
  // Nothing of the states on the disk has decayed unnoticed, or waits to be given up.
  bool StateIsWhole() const;
  // Whether it gave the group's state up by itself and does not have it again yet.
  bool Rebuilds(GroupId group) const;
  uint64_t rebuilds() const { return rebuilds_; }
  uint64_t starts() const { return starts_; }

  // As its disk has it.
  const ClusterIdentity& kept_identity() const { return identity_; }
  StoreId id() const { return id_; }
  const std::string& address() const { return options_.node.address; }
  uint64_t nonce() const { return options_.node.nonce; }
  const LogDisk& log_disk() const { return log_disk_; }
  void SlowDisk(Duration each_sync) { log_disk_.slowed = each_sync; }
  void LimitSlowSyncs(std::chrono::milliseconds limit) { log_disk_.slowest = limit; }
  void PauseDisk(bool paused);
  SimDisk& disk() { return disk_; }
  SimJobDisk& job_disk() { return job_disk_; }
  NodeProcess& process() { return *process_; }
  node::Node& node() { return *process_->node; }
  storage::MemoryEngine& engine() { return engine_; }

  // Set before Start: hooks of the checkers.
  std::function<void(NodeStore&, GroupId, const raft::Entry&, const shard::CommandResult&)>
      on_applied;
  std::function<void(NodeStore&)> after_turn;
  std::function<void(NodeStore&)> on_crashed;    // by itself, at a fault point
  std::function<void(NodeStore&)> on_going_out;  // it gives its states up

 private:
  void MakeLoops();
  void OpenStates(const std::vector<raft::GroupLog>& logs);
  void StartNode();
  bool HasStates() const;
  void AnswerNetwork();
  void ScheduleFlush();

  Scheduler* const scheduler_;
  SimNetwork* const network_;
  const StoreId id_;
  NodeStoreOptions options_;
  LogDisk log_disk_;
  storage::MemoryEngine engine_;
  SimDisk disk_;
  SimJobDisk job_disk_;
  v1::RoutingResponse known_;  // on its disk
  // Likewise: what KVD says.
  ClusterIdentity identity_;
  uint32_t marked_version_ = kFirstClusterVersion;
  std::map<StoreId, raft::StoreCopies::LastHeard> counts_;
  node::SetAsideReplicas aside_;
  bool old_copy_ = false;
  bool knows_old_copy_ = false;
  // On its disk: the states are to be given up at the next start.
  bool condemned_ = false;
  bool lost_ = false;
  // Down, and without a state that it had.
  bool lost_state_ = false;
  std::set<GroupId> given_up_;  // states that it gave up by itself, as of the last crash
  uint64_t rebuilds_ = 0;
  uint64_t starts_ = 0;
  std::unique_ptr<NodeProcess> process_;
};

}  // namespace kvd::sim
