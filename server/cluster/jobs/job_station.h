// A store's part in jobs: runs what the coordinator gives it, and hands out what attempts have left
// here. Asks by itself only while it has something to do, or was told that there is. Lives on the
// store's loop.
#pragma once

#include <string>

#include "mapreduce/coordinator/agent.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/jobs/job_stager_before_v15.h"
#include "server/cluster/jobs/job_store.h"
#include "server/cluster/routing/group_caller.h"

namespace kvd::node {

class JobStation {
 public:
  // All given outlive it.
  JobStation(Loop* loop, GroupCaller* caller, JobStore* store, StoreId self);
  ~JobStation();

  // What it was made with.
  JobStore* store() const { return store_; }
  void Tick();  // several times a second
  // Serves the requests that Node::Route assigns to it, whichever groups this store leads.
  void Handle(const wire::StoreRequest& request, const StoreDone& done);

  const jobs::Agent& agent() const { return agent_; }

 private:
  void Send(const jobs::Poll& poll);
  void Wake();

  Loop* const loop_;
  GroupCaller* const caller_;
  JobStore* const store_;
  jobs::Agent agent_;
  JobStager stager_;
  MonotonicTime awake_until_ = kLongAgo;
  MonotonicTime next_look_ = kLongAgo;
  Lifetime lifetime_;
};

}  // namespace kvd::node
