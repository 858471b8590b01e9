// The replicas that a store holds: opened from what is on its disks, created and removed while it
// runs. A removed one leaves a tombstone, and can't come back. Lives on the store's
// loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "mapreduce/coordinator/state/machine.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/replicas/replica_change.h"
#include "server/group/data_group.h"
#include "server/storage/records/machine_set.h"
#include "shardctrler/state/machine.h"

namespace kvd::acl {
class AccessMachine;
}

namespace kvd::node {

class BackgroundMachine;
class BulkMachine;
class HistoryMachine;
class InheritedMachine;
class PinMachine;
class QuotaTotalsMachine;
class RestoreMachine;
class ScheduleMachine;
class StandbyMachine;

// A replica here.
struct LocalGroup {
  // What the controller's group keeps; null in a data group. They outlive the group.
  std::unique_ptr<shardctrler::Machine> machine;
  std::unique_ptr<jobs::JobsMachine> jobs;
  std::shared_ptr<acl::AccessMachine> access;
  std::shared_ptr<PinMachine> pins;
  std::shared_ptr<BackgroundMachine> background;
  std::shared_ptr<BulkMachine> bulk;
  std::shared_ptr<HistoryMachine> history;
  std::shared_ptr<ScheduleMachine> schedules;
  std::shared_ptr<RestoreMachine> restores;
  std::shared_ptr<QuotaTotalsMachine> quota_totals;
  std::shared_ptr<StandbyMachine> standby;
  std::shared_ptr<InheritedMachine> inherited;
  std::unique_ptr<storage::MachineSet> machines;  // all of these
  std::unique_ptr<shard::DataGroup> group;
  std::unique_ptr<ReplicaChange> change;
};

// A replica that the controller disowned, though the group's log has not removed it: its log and
// state are kept, and nobody is served from them.
struct SetAsideReplica {
  ReplicaId replica;
  uint64_t until_ms = 0;  // since the Unix epoch; erased then

  bool operator==(const SetAsideReplica&) const = default;
};
using SetAsideReplicas = std::map<GroupId, SetAsideReplica>;
inline constexpr uint64_t kAsideMillis = uint64_t{24} * 3600 * 1000;

// What groups need beside the engine; all outlives them.
struct GroupEnvironment {
  Loop* loop = nullptr;  // the store's
  raft::HostSet* host = nullptr;
  shard::Verifier* verifier = nullptr;
  shard::Rebuilder* rebuilder = nullptr;
  const storage::DiskGuard* disk = nullptr;
  DiskReader* reader = nullptr;  // null: loops wait for the disk
};

class Groups {
 public:
  // `set_up` is called for each group before it starts, for hooks.
  Groups(storage::Engine* engine, const shard::DataGroupOptions& options,
         std::function<void(shard::DataGroup*)> set_up)
      : engine_(engine), options_(options), set_up_(std::move(set_up)) {}
  ~Groups();

  // Loads what the engine has of these groups. DATA_LOSS if that is damaged.
  absl::Status Open(const std::vector<GroupId>& ids);
  // Starts them. Requires: Open gave OK for those that were not removed.
  absl::Status Start(const GroupEnvironment& environment, std::vector<raft::GroupLog> logs);
  // Before the host ends: nothing is done by itself any more.
  void Detach();

  // Null if there is no replica of the group here.
  LocalGroup* Find(GroupId id);
  const std::map<GroupId, LocalGroup>& all() const { return groups_; }
  // Of the replica here; 0 if there is none.
  ReplicaId ReplicaOf(GroupId id) const;

  using Done = std::function<void(absl::Status)>;
  // Holds a replica from now on: of a new group with these voters, or, without any, of one that
  // exists. OK as well if it is here. FAILED_PRECONDITION if it was removed, or another one is
  // here.
  void Create(GroupId id, ReplicaId replica, const raft::Configuration& voters, Done done);
  // Holds it no more, or never. OK as well if it is long gone.
  void Remove(GroupId id, ReplicaId replica, Done done);
  // The controller says that the replica belongs to no group. Unless the group's log says so too,
  // or the group has no shards, it is set aside for a day: the controller may be wrong, or lack
  // entries.
  void Disown(GroupId id, ReplicaId replica, Done done);
  // As it was kept. Before Open.
  void SetAside(SetAsideReplicas aside) { aside_ = std::move(aside); }
  const SetAsideReplicas& aside() const { return aside_; }
  // Removes those that the log says have left their groups, and those that were set aside for long
  // enough.
  void RemoveWhoLeft();
  // Divides the row cache among the groups. Call it regularly, because leaders change.
  void ShareRowCache();

  // Called when a group has come, or is about to go.
  std::function<void(GroupId)> on_created;
  std::function<void(GroupId)> on_removing;
  // Called after the replica of a deleted etcd keyspace has been erased.
  std::function<void(GroupId)> on_keyspace_erased;
  // Keeps for the next start, durably, what is set aside. Without it nothing is. A worker
  // calls it.
  std::function<absl::Status(const SetAsideReplicas&)> keep_aside;

 private:
  // Of a replica whose log is there: makes its state, empty, away from the loop, and starts it.
  void Begin(raft::GroupLog log, Done done);
  absl::Status StartOne(raft::GroupLog log, LocalGroup local);
  // Erases the state away from the loop, which must not wait for a stalled engine.
  void Erase(GroupId id, Task then);
  // The replica here does nothing any more, and is forgotten by all but the host.
  void Retire(GroupId id);
  // Makes aside_ durable, without the replicas in leaving_aside_.
  void SaveAside(Done done);
  // Removes a replica that is set aside.
  void RemoveFromAside(GroupId id, Done done);

  storage::Engine* const engine_;

  const shard::DataGroupOptions options_;
  const std::function<void(shard::DataGroup*)> set_up_;
  GroupEnvironment environment_;
  std::map<GroupId, LocalGroup> groups_;
  // The newest replica of each group that was removed here.
  std::map<GroupId, ReplicaId> removed_;
  std::map<GroupId, ReplicaId> creating_;
  SetAsideReplicas aside_;
  std::set<GroupId> leaving_aside_;  // their removal from the file is in progress
  Lifetime lifetime_;
};

}  // namespace kvd::node
