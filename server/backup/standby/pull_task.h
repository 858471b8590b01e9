// Copies spans of a round into a group of the standby, on its leader. The next page is fetched
// while the last one is written. The task ends after a bounded time, and returns the spans that
// remain. Repeating it writes the same versions again. Before a discard, it saves the group's own
// keys in the same way.
#pragma once

#include <memory>
#include <optional>

#include "server/backup/agent/local_replicas.h"
#include "server/backup/agent/task.h"
#include "server/cluster/routing/task_call.h"
#include "server/cluster/standby/spans.h"

namespace kvd::backup {

class PullTask : public Task {
 public:
  // The pointers outlive the calls on the loop.
  PullTask(Loop* loop, node::GroupCaller* caller, const LocalReplicas* replicas,
           const TaskRequest& request);

  absl::StatusOr<bool> BeforeStep() override;
  absl::StatusOr<uint64_t> Step() override;
  absl::Status AfterStep(const absl::Status& status) override;

 private:
  // The commands of one response. Used on the loop.
  struct Writes {
    size_t pending = 0;
    absl::Status status;
    node::Spans remaining;  // after them
    uint64_t bytes = 0;
  };
  // Used on the loop.
  struct Fetch {
    node::BackupTaskCall call;
    std::optional<node::BackupTaskOutcome> outcome;
  };

  absl::StatusOr<bool> Advance();
  void BeginFetch(const node::Spans& spans, const shard::DataGroup& group);
  absl::Status OpenLocalView(const shard::DataGroup& group);
  void Submit(shard::DataGroup* group, shard::StandbyStep step);
  bool IsOutOfTime() const;
  bool saves() const { return request_.saved_at() != 0; }
  // No version that it writes has a higher timestamp.
  Timestamp written_upto() const {
    return Timestamp(saves() ? request_.saved_at() : request_.versions().timestamp());
  }

  Loop* const loop_;
  node::GroupCaller* const caller_;
  const LocalReplicas* const replicas_;
  const GroupId group_;
  const internal::v1::PullVersions request_;
  const MonotonicTime began_;
  internal::v1::PulledVersions& pulled_ = *result_.mutable_pulled();
  bool advanced_ = false;
  std::shared_ptr<Fetch> fetch_;  // null unless one is in flight, or unread
  size_t lease_buckets_ = 0;      // in its request
  std::shared_ptr<Writes> writes_;
  node::Spans postponed_;
  // The input and the output of a step.
  TaskResult response_;
  std::optional<ReplicaView> view_;
  etcd::LeaseTtls own_leases_;
  std::vector<std::string> chunks_;
  node::Spans remaining_;
  uint64_t bytes_ = 0;
};

}  // namespace kvd::backup
