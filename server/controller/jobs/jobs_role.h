// What a store does for jobs beside its replica of the controller's group: while that leads, the
// coordinator, which stores poll and people ask; and how far groups may forget their history. Lives
// on the store's loop.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>

#include "mapreduce/coordinator/coordinator.h"
#include "mapreduce/coordinator/state/machine.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/jobs/jobs_port.h"
#include "server/controller/role/leader_role.h"
#include "server/group/data_group.h"

namespace kvd::node {

class JobsRole : public LeaderRole {
 public:
  // All given outlive it.
  JobsRole(Loop* loop, shard::DataGroup* group, const jobs::JobsMachine* jobs,
           const shardctrler::State* cluster, GroupCaller* caller, const client::Routing* routing,
           ExecuteRequest execute);

  // `store`, which outlives it, compiles queries. May be null.
  void set_store(JobStore* store) { port_.set_store(store); }
  // `publisher` must be replaced, by null, before it is destroyed.
  void set_publisher(OutputPublisher* publisher) {
    publisher_ = publisher;
    port_.set_publisher(publisher);
  }
  void set_failures(JobsPort::Failures failures) { port_.set_failures(std::move(failures)); }
  // Before the first Tick.
  void set_byte_rates(jobs::OutputPacer::Rates rates) { byte_rates_ = std::move(rates); }

  // Several times a second.
  void Tick() override;
  // This replica leads and knows all that was committed before.
  bool ready() const { return group_->ready(); }
  const jobs::State& state() const { return jobs_->state(); }
  jobs::WaitingJobs Waiting() const {
    return coordinator_ == nullptr ? jobs::WaitingJobs() : coordinator_->Waiting();
  }

  // Groups would forget what is below. Up to where they may is told by granted().
  void Want(Timestamp safe_point);
  Timestamp granted() const { return state().ids().granted; }

  // Serves the requests that Node::Route assigns to the coordinator. Requires: ready().
  void Handle(const wire::StoreRequest& request, const StoreDone& done);

 private:
  // A GetJob whose response is delayed until the job has finished.
  struct Waiter {
    v1::GetJobRequest request;
    StoreDone done;
    MonotonicTime until;
    std::unique_ptr<Timer> timer;
  };

  void Propose(const jobs::Command& command,
               std::function<void(absl::StatusOr<jobs::Result>)> done);
  // As soon as what is under way has returned.
  void TickSoon();
  void WakeStores();

  // jobs_role_desk.cc
  void Poll(const wire::JobPollRequest& request, const StoreDone& done);
  void Submit(const v1::SubmitJobRequest& request, const StoreDone& done);
  void Get(const v1::GetJobRequest& request, const StoreDone& done);
  void GetWhenOver(const v1::GetJobRequest& request, Duration wait, const StoreDone& done);
  void RespondToWaiters();
  void Explain(const v1::ExplainQueryRequest& request, const StoreDone& done);
  void List(const v1::ListJobsRequest& request, const StoreDone& done);
  void ListViews(const v1::ListViewsRequest& request, const StoreDone& done);
  void Cancel(const v1::CancelJobRequest& request, const StoreDone& done);
  void Output(const wire::JobOutputRequest& request, const StoreDone& done);
  void ReadInlineResult(jobs::JobId id, const StoreDone& done);
  void Set(const v1::SetJobSettingRequest& request, const StoreDone& done);

  Loop* const loop_;
  shard::DataGroup* const group_;
  const jobs::JobsMachine* const jobs_;
  const shardctrler::State* const cluster_;
  const client::Routing* const routing_;
  GroupCaller* const caller_;
  JobsPort port_;
  OutputPublisher* publisher_ = nullptr;
  jobs::OutputPacer::Rates byte_rates_;
  Term term_;
  std::unique_ptr<jobs::Coordinator> coordinator_;  // while it leads
  bool granting_ = false;
  bool ticks_ = false;
  std::list<Waiter> waiters_;
  // Stages that stores were told of, and when all were told last that there is something to do.
  std::map<jobs::JobId, jobs::TaskRange> told_;
  MonotonicTime woken_at_ = kLongAgo;
  Lifetime lifetime_;
};

}  // namespace kvd::node
