// What makes a store one of a cluster, apart from its disks and its network: its groups, its part
// of the controller, what it knows of the others, and how requests find their group. The daemon and
// the simulator put the same around it. Lives on the store's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kvd/v1/cluster.pb.h"
#include "proto/types/cluster_identity.h"
#include "raft/transport/store_copies.h"
#include "server/cluster/controller/controller_desk.h"
#include "server/cluster/controller/controller_role.h"
#include "server/cluster/controller/remote_port.h"
#include "server/cluster/jobs/job_station.h"
#include "server/cluster/jobs/jobs_role.h"
#include "server/cluster/replicas/groups.h"
#include "server/cluster/replicas/importer.h"
#include "server/cluster/replicas/keyspace_sync.h"
#include "server/cluster/replicas/load_report.h"
#include "server/cluster/replicas/recovery_marks.h"
#include "server/cluster/routing/group_caller.h"
#include "server/cluster/routing/routing.h"
#include "server/node/background_budget.h"
#include "server/node/issued_timestamps.h"
#include "server/node/lane.h"
#include "server/node/node_router.h"
#include "server/request/dispatcher.h"

namespace kvd::backup {
class Agent;
class Environment;
}  // namespace kvd::backup

namespace kvd::node {

class AccessRole;
class BackgroundRole;
class BulkRole;
class HistoryRole;
class OutputRole;
class PinRole;
class ScheduleRole;

struct NodeOptions {
  ClusterId cluster;
  StoreId store;
  std::string address;                             // told to others
  uint64_t nonce = 0;                              // that it joined with
  ClusterIdentity identity;                        // as the store last knew it
  uint32_t marked_version = kFirstClusterVersion;  // that its data directory is marked with
  // raft/transport/store_copies.h. 0: this process has no part in it.
  uint64_t life = 0;
  uint64_t count_at_start = 0;
  // Addresses that the store was told to join at: stores that have moved are found there.
  std::vector<std::string> seeds;
  // While this store leads the controller, a new store needs an invitation to join.
  bool invited_only = false;
  uint32_t cores = 1;
  uint64_t quota_period_us = 0;              // of the CPU quota; 0: there is none
  uint64_t background_bytes_per_second = 0;  // beside requests; 0: by the cores
  std::map<std::string, std::string> labels;
  Duration report_interval = milliseconds(1000);
  std::function<DiskSpace()> disk_space;  // may be empty
  ControllerOptions controller;
  ImporterOptions importer;
  service::DispatcherOptions dispatcher;
};

class Node {
 public:
  // All given outlive it. `groups` have been opened and not started.
  // `forwarders`: of each of the hosts' loops.
  Node(Loop* loop, raft::HostSet* host, Groups* groups, StoreCaller* caller,
       const std::vector<service::Forwarder*>& forwarders, const NodeOptions& options);
  // This store has part in jobs. Before Start; `store` outlives the node.
  void RunJobs(JobStore* store);
  // This store runs backup tasks. Before Start; `environment` outlives the node.
  void RunBackups(backup::Environment* environment);
  ~Node();

  // What it knew when it ran last: where the others are.
  void Remember(const v1::RoutingResponse& known) { TakeRouting(known); }
  // What to remember: stores and groups, not who owns which keys.
  v1::RoutingResponse Known() const { return routing_.Known(); }
  // After the groups have been started.
  void Start();
  // Before the host ends: nothing is done by itself any more, and nobody asked.
  void Stop();

  // Carries out what another store, or this one, asks for.
  void Handle(wire::StoreRequest request, StoreDone done);

  const client::Routing& routing() const { return routing_; }
  Groups& groups() { return *groups_; }
  // Of each of the hosts' loops; the first one by default.
  Lane& lane(size_t i) { return *lanes_[i]; }
  size_t lanes() const { return lanes_.size(); }
  service::Dispatcher& dispatcher() { return lanes_[0]->dispatcher(); }
  // On the store's loop.
  NodeRouter& router() { return *router_; }
  GroupCaller& caller() { return *caller_; }
  const BackgroundBudget& budget() const { return budget_; }
  const NodeOptions& options() const { return options_; }
  // Null unless there is a replica of the controller's group here.
  ControllerRole* controller() { return controller_.get(); }
  // The snapshots, log replays and shard moves that this store runs.
  std::vector<raft::CopyProgress> DataCopies() const;
  const Importer& importer() const { return *importer_; }
  // Null unless there is a replica of the controller's group here.
  JobsRole* jobs() { return jobs_.get(); }
  // Null unless there is a replica of the controller's group here.
  const BackgroundRole* background() const { return background_.get(); }
  // Null unless there is a replica of the controller's group here.
  const ScheduleRole* schedules() const { return schedules_.get(); }
  // Null unless there is a replica of the controller's group here.
  const BulkRole* bulk() const { return bulk_.get(); }
  // Null if this store has no part in jobs.
  const JobStation* station() const { return station_.get(); }
  // A store has said where it is.
  void NoteAddress(StoreId store, const std::string& address);
  // Whether the controller's leader has heard of this store and what it holds.
  bool reported() const { return reported_term_ != 0; }
  // Whether the controller has said that this store is no part of the cluster any more.
  bool removed() const { return removed_; }
  // Whether it has said so of another store.
  bool IsGone(StoreId store) const;

  // The command by which a cluster begins, on its first store.
  void Bootstrap(std::function<void(absl::Status)> done);

  // The cluster as this store knows it: its version and birth.
  const ClusterIdentity& identity() const { return identity_; }
  // Fills in what tells this store from a stranger's.
  void FillWho(wire::Who* who) const;

  // Marks the data directory with a version of the cluster, durably, so that programs that do not
  // serve it refuse the directory. Without it the store stays at the version that it started with.
  std::function<absl::Status(uint32_t version)> mark_version;
  // Told whenever something new is known of the cluster's identity.
  std::function<void(const ClusterIdentity&)> on_identity;
  // The highest timestamp that is known to be issued in the cluster.
  IssuedTimestamps* issued() { return issued_.get(); }
  // Which processes speak for the other stores.
  raft::StoreCopies* copies() { return &copies_; }
  // Told once: the data directory is an old copy, and other stores know that this one had
  // `log_count` syncs of its log. Nothing of this process counts any more.
  std::function<void(uint64_t log_count)> on_old_copy;
  // Told once: another process runs on a copy of this store's data directory.
  std::function<void()> on_second_copy;
  // Told when another cluster answers at the address of a store of this one, or looks here for one
  // of its own: which, and why.
  std::function<void(const std::string& why)> on_stranger;
  // Told whenever an answer of the controller's was taken in.
  std::function<void()> on_routing;
  // Called with each report to the controller before it is sent, to add to it. May be empty.
  std::function<void(wire::ReportRequest*)> on_report;
  // Told once removed() holds, by whoever knew.
  std::function<void()> on_removed;

  // node_recover.cc
  // Makes the replica here its group's only voter: v1::Cluster::RecoverGroup. `done` once that is
  // committed and applied, or with the reason why not.
  void Recover(const v1::RecoverGroupRequest& request, std::function<void(absl::Status)> done);

 private:
  void MakeLanes(const std::vector<service::Forwarder*>& forwarders);
  // The roles of a replica of the controller's group.
  void MakeRoles(const LocalGroup& local);
  void DestroyRoles();
  void TakeRouting(const v1::RoutingResponse& routing);
  // Tells lanes on other loops who leads the groups that they can't see, and, before there is a
  // map, what those serve.
  void TellLanes();
  void Tick();
  void Report();
  void OnReported(absl::StatusOr<wire::StoreResponse> answer);
  bool FillReport(wire::ReportRequest* report);
  void TakeAnswer(const wire::ReportResponse& report);
  void HandOver(GroupId group, StoreId to);
  void ReportSoon();
  void NoteRemoved();

  // node_identity.cc
  void TakeIdentity(const wire::ReportResponse& report);
  void TakeHistory(const std::string& serialized);
  absl::Status CheckJobTimestamp(const v1::JobSpec& spec);
  absl::Status CheckWho(const wire::StoreRequest& request) const;

  // node_copies.cc
  bool Admit(StoreId sender, const wire::Who& who);
  void TellRefused(StoreId sender, const wire::Who& who, wire::StandingResponse* out) const;
  void HearOfItself(uint64_t log_count, uint64_t other_life);
  void HoldUntilKnown();
  void AskSeeds();
  void ReportToAnybody(const wire::StoreRequest& report);

  // node_recover.cc
  absl::Status MayRecover(const v1::RecoverGroupRequest& request) const;
  absl::Status CheckGone(const v1::RecoverGroupRequest& request) const;
  void FillMembers(wire::ReportRequest* report) const;
  // Asks some stores, each time others, whether this one and its process count.
  static constexpr size_t kStandingAsked = 16;
  void AskStanding(size_t most = kStandingAsked);
  // Stores that were asked at one time what they know of this one.
  struct StandingRound {
    size_t asked = 0, ended = 0, answered = 0;
    bool refused = false;  // one knows of later data, or of another process
  };
  void TakeStanding(StandingRound& round, const absl::StatusOr<wire::StoreResponse>& answer);

  // node_handle.cc: each answers one kind of request.
  absl::StatusOr<LocalGroup*> Leading(uint64_t group_id);
  absl::Status NotLeader(GroupId group);
  void ShardStep(const wire::ShardStepRequest& request, const StoreDone& done);
  // `pieces`: of files, as an attempt before had to have them fetched.
  void OutputStep(const wire::OutputStepRequest& request, const StoreDone& done,
                  std::shared_ptr<Pieces> pieces = nullptr);
  void Pull(const wire::PullRequest& request, const StoreDone& done);
  void Fetch(const wire::FetchRequest& request, const StoreDone& done,
             std::shared_ptr<Pieces> pieces = nullptr);
  void FetchOnWorker(const shard::DataGroup& group, const shard::ExportRequest& request,
                     const StoreDone& done);
  void RespondWithRows(const shard::DataGroup& group, absl::StatusOr<shard::ExportedRows> rows,
                       const StoreDone& done);
  // Has them fetched, then calls `again`; `done`, with why not, if the store stops.
  void AwaitDisk(const shard::DataGroup& group, std::shared_ptr<Pieces> pieces,
                 const StoreDone& done, std::function<void(std::shared_ptr<Pieces>)> again);
  void CreateReplica(const wire::CreateReplicaRequest& request, const StoreDone& done);
  void RemoveReplica(const wire::RemoveReplicaRequest& request, const StoreDone& done);
  void ChangeReplicas(const wire::ChangeReplicasRequest& request, const StoreDone& done);
  void TakeReport(const wire::StoreRequest& asked, const StoreDone& done);
  void AskDesk(const wire::StoreRequest& request, const StoreDone& done);
  void ListOperations(const wire::StoreRequest& request, const StoreDone& done);
  void AskJobs(const wire::StoreRequest& request, const StoreDone& done);
  void CutJob(const wire::JobCutRequest& request, const StoreDone& done);
  void CutRange(const shard::DataGroup& group, const wire::JobCutRequest& request,
                const StoreDone& done);
  void Grant(Timestamp safe_point);
  void SetRetention(Duration retention);
  Timestamp WantedSafePoint() const;

  // node_background.cc
  bool ServesRequests();
  void PaceBackgroundWork();
  // node_join.cc
  void Join(const wire::JoinStoreRequest& request, const StoreDone& done);
  void LetIn(const wire::JoinStoreRequest& request, const StoreDone& done);

  Loop* const loop_;
  raft::HostSet* const host_;
  Groups* const groups_;
  const NodeOptions options_;
  client::Routing routing_;
  std::unique_ptr<GroupCaller> caller_;
  std::unique_ptr<RemotePort> port_;
  std::unique_ptr<Importer> importer_;
  std::unique_ptr<IssuedTimestamps> issued_;
  LoadReport load_report_;
  KeyspaceSync keyspace_sync_{groups_, &routing_};
  RecoveryMarks recovery_marks_{groups_};
  std::unique_ptr<NodeRouter> router_;
  std::vector<std::unique_ptr<Lane>> lanes_;
  std::unique_ptr<ControllerRole> controller_;
  std::unique_ptr<ControllerDesk> desk_;
  std::unique_ptr<JobsRole> jobs_;
  std::unique_ptr<AccessRole> access_;
  std::unique_ptr<PinRole> pins_;
  std::unique_ptr<BackgroundRole> background_;
  std::unique_ptr<BulkRole> bulk_;
  std::unique_ptr<HistoryRole> history_;
  std::unique_ptr<OutputRole> outputs_;
  std::unique_ptr<ScheduleRole> schedules_;
  backup::Environment* backup_environment_ = nullptr;
  std::unique_ptr<backup::Agent> backup_agent_;
  JobStore* job_store_ = nullptr;
  std::unique_ptr<JobStation> station_;
  ClusterIdentity identity_;
  uint32_t marked_version_;
  raft::StoreCopies copies_;
  bool superseded_ = false;                // by a newer copy of itself
  MonotonicTime behind_since_ = kLongAgo;  // first told that others know of more log syncs
  Timestamp granted_;                      // groups here may forget what is below
  Duration retention_{0};                  // the cluster's setting; zero: not set, or not known yet
  std::unique_ptr<Timer> tick_;
  BackgroundBudget budget_;
  bool serves_requests_ = false;
  MonotonicTime next_request_count_ = kLongAgo;
  MonotonicTime next_report_ = kLongAgo;
  MonotonicTime next_removal_ = kLongAgo;
  bool reporting_ = false;
  bool removed_ = false;
  size_t asked_anybody_ = 0;  // how often
  MonotonicTime next_standing_ = kLongAgo;
  StoreId standing_after_;  // who was asked last
  MonotonicTime held_until_ = kLongAgo;
  MonotonicTime next_hasty_standing_ = kLongAgo;
  uint64_t reported_term_ = 0;                  // of the leader that knows everything; 0: none
  uint64_t report_number_ = 0;                  // of the last report
  std::map<GroupId, ReplicaId> reported_held_;  // as it was told
  std::map<GroupId, ReplicaId> reporting_held_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvd::node
