// Collects one page of a round from the groups of a primary, so that a standby needs only one round
// trip, and only one of the primary's addresses. It runs no step on a worker.
#pragma once

#include <list>

#include "server/backup/agent/task.h"
#include "server/cluster/routing/task_call.h"
#include "server/cluster/standby/spans.h"

namespace kvd::backup {

class VersionFetch : public Task {
 public:
  // Sends the requests. The pointers outlive the calls on the loop.
  VersionFetch(Loop* loop, node::GroupCaller* caller, const client::Routing& routing,
               const internal::v1::VersionRequest& request);

  // Fails only if no group has responded, or if one has discarded the history.
  absl::StatusOr<bool> BeforeStep() override;
  absl::StatusOr<uint64_t> Step() override { return 0; }

 private:
  struct Part {
    node::Spans spans;
    node::BackupTaskCall call;
    std::optional<node::BackupTaskOutcome> outcome;
  };

  std::list<Part> parts_;
};

}  // namespace kvd::backup
