// Sends the logged role to the data groups until each has acknowledged it. Exists for one term of
// the controller's leader, and lives on the store's loop.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/standby/standby_context.h"

namespace kvd::node {

internal::v1::GroupKeyspace KeyspaceOfGroup(const shardctrler::State& cluster, GroupId group);

class RoleAssigner {
 public:
  // `on_progress` is called after a group has acknowledged a role.
  RoleAssigner(const StandbyContext* context, std::function<void()> on_progress)
      : context_(*context), on_progress_(std::move(on_progress)) {}

  // Several times a second, and after the role has changed.
  void Tick();

  // Whether the group has acknowledged the current epoch.
  bool HasEpoch(GroupId group) const;
  // Whether all groups that own a shard or take part in a move have acknowledged the role, perhaps
  // with an earlier replicated time.
  bool AllAssigned() const;
  // In addition, no write of an earlier role is in progress.
  bool AllQuiet() const;
  // The highest timestamp at which a group has stopped its writes.
  Timestamp FencedAt() const;
  // A role that a group has, and that a recovered controller has lost.
  std::optional<GroupRole> NewerRole() const;
  StandbyProblem problem() const;

 private:
  struct Group {
    std::optional<internal::v1::AssignedRole> assigned;
    bool calling = false;
    MonotonicTime next_call = kLongAgo;
    StandbyProblem problem;
  };

  bool IsCurrent() const;
  std::vector<GroupId> Recipients() const;
  void Assign(GroupId id);

  const StandbyContext& context_;
  const std::function<void()> on_progress_;
  std::map<GroupId, Group> groups_;
  // A recovery of a group can take its role back.
  Timestamp recovered_at_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
