// Runs the backup tasks that the controller and kvctl send to this store. It keeps no durable
// state: a caller repeats its request until the task ends, and starts it elsewhere if the store is
// lost. Lives on the store's loop.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/types/cluster_identity.h"
#include "server/backup/agent/chain_hash_task.h"
#include "server/backup/agent/environment.h"
#include "server/backup/agent/local_replicas.h"
#include "server/cluster/bulk/block_stager.h"
#include "server/cluster/routing/store_caller.h"

namespace kvd::backup {

class Agent {
 public:
  // All pointers outlive the agent.
  struct Sources {
    Loop* loop;
    Environment* environment;
    LocalReplicas replicas;
    StoreId store;
    ClusterId cluster;
    const ClusterIdentity* identity;
    node::GroupCaller* caller;
    // Fails with NotLeader unless this store leads the group.
    std::function<absl::Status(uint64_t group_id)> check_leads;
    // Null unless the request is for a task of a standby.
    std::function<std::shared_ptr<Task>(const TaskRequest&, const LocalReplicas*)> standby_task;
  };
  explicit Agent(const Sources& sources) : sources_(sources) {}
  // Waiting calls end with UNAVAILABLE.
  ~Agent();

  // BackupTasks.Run, for a serialized request.
  void Handle(const std::string& request, const node::StoreDone& done);
  // Several times a second.
  void Tick();
  // Whether a task reads this store's replicas.
  bool scans() const;
  // The share of such tasks in the store's budget for background work.
  void SetShare(uint64_t bytes_per_second) { share_ = bytes_per_second; }

 private:
  struct Running {
    std::shared_ptr<Task> task;
    std::string target;
    uint64_t bytes_per_second = 0;
    bool scans = false;
    std::optional<absl::Status> outcome;
    node::StoreDone caller;  // null while no call waits
    MonotonicTime called_at = kLongAgo;
    std::unique_ptr<Timer> pause;
  };

  absl::StatusOr<std::shared_ptr<Task>> MakeTask(TaskRequest request);
  void Continue(uint64_t id);
  void ContinueAfter(uint64_t id, Duration delay);
  void OnStep(uint64_t id, const Task* task, const absl::StatusOr<uint64_t>& bytes);
  void End(uint64_t id, const absl::Status& outcome);
  // Sends the outcome to the waiting call and forgets the task, or reports that it is running.
  void Respond(uint64_t id);
  absl::Status WithStore(const absl::Status& status) const;

  const Sources sources_;
  std::map<uint64_t, Running> running_;                      // by BackupTask.id
  std::array<size_t, Environment::kWorkersMax> steps_ = {};  // queued at each worker
  // By target and rate, so that a slow restore does not delay a schedule: the time at which the
  // limit allows the next step, or the result of the last one.
  std::map<std::pair<std::string, uint64_t>, MonotonicTime> paced_until_;
  uint64_t share_ = 0;  // 0: unlimited
  MonotonicTime share_paced_until_ = kLongAgo;
  ChainCache chain_cache_;
  std::optional<node::BlockStager> stager_;  // from the first restore on
  Lifetime lifetime_;
};

}  // namespace kvd::backup
