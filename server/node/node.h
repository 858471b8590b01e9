// What makes a store one of a cluster, apart from its disks and its network: its groups, its part
// of the controller, what it knows of the others, and how requests find their group. The daemon and
// the simulator put the same around it. Lives on the store's loop. This class only connects its
// parts.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/periodic_timer.h"
#include "server/cluster/jobs/job_station.h"
#include "server/cluster/routing/kept_responses.h"
#include "server/node/background_pacer.h"
#include "server/node/controller_roles.h"
#include "server/node/group_requests.h"
#include "server/node/node_context.h"
#include "server/node/node_router.h"
#include "server/node/store_reporter.h"

namespace kvd::node {

class Node : public NodeEvents {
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
  void Remember(const v1::RoutingResponse& known) { lanes_.TakeRouting(known); }
  // What to remember: stores and groups, not who owns which keys.
  v1::RoutingResponse Known() const { return routing_.Known(); }
  // After the groups have been started.
  void Start();
  // Before the host ends: nothing is done by itself any more, and nobody asked.
  void Stop();

  // Carries out what another store, or this one, asks for.
  void Handle(wire::StoreRequest request, StoreDone done);

  const client::Routing& routing() const { return routing_; }
  Groups& groups() { return *context_.groups; }
  // Of each of the hosts' loops; the first one by default.
  Lane& lane(size_t i) { return *lanes_.all()[i]; }
  size_t lanes() const { return lanes_.all().size(); }
  service::Dispatcher& dispatcher() { return lanes_.first_dispatcher(); }
  // On the store's loop.
  NodeRouter& router() { return router_; }
  GroupCaller& caller() { return caller_; }
  void ReportSoon() { reporter_.ReportSoon(); }
  const BackgroundBudget& budget() const { return pacer_.budget(); }
  // Whether the groups here execute more than the requests of their periodic tasks.
  bool serves_requests() const { return pacer_.serves_requests(); }
  const NodeOptions& options() const { return options_; }
  // The snapshots, log replays and shard moves that this store runs.
  std::vector<raft::CopyProgress> DataCopies() const;
  const Importer& importer() const { return *importer_; }
  // These seven are null unless there is a replica of the controller's group here.
  ControllerRole* controller() { return roles_.controller(); }
  JobsRole* jobs() { return roles_.jobs(); }
  const BackgroundRole* background() const { return roles_.background(); }
  const ScheduleRole* schedules() const { return roles_.schedules(); }
  QuotaRole* quotas() { return roles_.quotas(); }
  const BulkRole* bulk() const { return roles_.bulk(); }
  const StandbyRole* standby() const { return roles_.standby(); }
  // Null if this store has no part in jobs.
  const JobStation* station() const { return station_.get(); }
  // A store has said where it is.
  void NoteAddress(StoreId store, const std::string& address) {
    lanes_.NoteAddress(store, address);
  }
  // Whether the controller's leader has heard of this store and what it holds.
  bool reported() const { return reporter_.reported(); }
  // Whether the controller has said that this store is no part of the cluster any more.
  bool removed() const { return standing_.removed(); }
  // Whether it has said so of another store.
  bool IsGone(StoreId store) const { return context_.IsGone(store); }

  // The command by which a cluster begins, on its first store.
  void Bootstrap(std::function<void(absl::Status)> done) { identity_.Bootstrap(std::move(done)); }

  // The cluster as this store knows it: its version and birth.
  const ClusterIdentity& identity() const { return identity_.cluster(); }
  // The leases and bulk changes of which this store is the leader, by owner.
  std::vector<Holding> ListHoldings();
  // The cluster setting, as the controller has last sent it.
  std::chrono::seconds token_lifetime() const { return reporter_.token_lifetime(); }
  const KnownRole& role() const { return role_; }
  // Fills in what tells this store from a stranger's.
  void FillWho(wire::Who* who) const { identity_.FillWho(who); }

  // The highest timestamp that is known to be issued in the cluster.
  IssuedTimestamps* issued() { return &issued_; }
  // Which processes speak for the other stores.
  raft::StoreCopies* copies() { return standing_.copies(); }
  // See GroupRecovery.
  void Recover(const v1::RecoverGroupRequest& request, std::function<void(absl::Status)> done) {
    recovery_.Recover(request, std::move(done));
  }

 private:
  void OnGroupCreated(GroupId id);
  void Tick();
  void Route(const wire::StoreRequest& request, const StoreDone& done);
  void RouteStandby(const std::string& request, const StoreDone& done);
  void ReportStanding(const wire::StoreRequest& request, const StoreDone& done);
  void TakeReport(const wire::StoreRequest& asked, const StoreDone& done);

  const NodeOptions options_;
  Lifetime lifetime_;
  client::Routing routing_;
  GroupCaller caller_;
  RemotePort port_;
  std::unique_ptr<Importer> importer_;  // null once the node has stopped
  IssuedTimestamps issued_;
  shard::PrimaryClock primary_clock_;
  const NodeContext context_;
  NodeRouter router_;
  LaneSet lanes_;
  ControllerRoles roles_{context_, &port_, &lanes_.first_dispatcher()};
  NodeIdentity identity_{context_, &roles_};
  StoreStanding standing_{context_};
  GroupRecovery recovery_{context_, identity_.cluster()};
  GarbageLimits garbage_{context_.groups};
  KnownRole role_{context_, &lanes_};
  StoreReporter reporter_{
      context_, {&lanes_, &identity_, &standing_, &recovery_, &garbage_, importer_.get(), &role_}};
  GroupRequests requests_{context_, importer_.get(), &reporter_};
  BackgroundPacer pacer_{context_};
  KeptResponses kept_responses_{context_.loop};
  std::unique_ptr<backup::Agent> backup_agent_;
  std::unique_ptr<JobStation> station_;
  PeriodicTimer tick_;
  MonotonicTime next_removal_ = kLongAgo;
};

}  // namespace kvd::node
