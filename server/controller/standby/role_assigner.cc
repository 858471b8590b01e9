#include "server/controller/standby/role_assigner.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/cluster_identity.h"
#include "server/cluster/standby/group_role.h"
#include "server/cluster/standby/primary_call.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {

internal::v1::GroupKeyspace KeyspaceOfGroup(const shardctrler::State& cluster, GroupId group) {
  if (!cluster.etcd_groups().contains(group)) return internal::v1::NO_KEYSPACE;
  if (group == cluster.etcd_group()) return internal::v1::DEFAULT_KEYSPACE;
  auto is_live_here = [group](const auto& item) {
    return item.second.group == group && !item.second.spec.deleted;
  };
  return std::ranges::any_of(cluster.keyspaces(), is_live_here) ? internal::v1::NAMED_KEYSPACE
                                                                : internal::v1::NO_KEYSPACE;
}

bool RoleAssigner::IsCurrent() const {
  return recovered_at_ == context_.cluster->ids().recovered_at;
}

std::vector<GroupId> RoleAssigner::Recipients() const {
  const shardctrler::State& cluster = *context_.cluster;
  std::vector<GroupId> recipients;
  for (const auto& [id, group] : cluster.groups()) {
    auto moves = [id = id](const auto& item) {
      const shardctrler::Operation& move = item.second;
      return move.kind == shardctrler::OperationKind::kMove && IsOpen(move.phase) &&
             (move.group == id || move.to == id);
    };
    if (id != shardctrler::kControllerGroup &&
        (!cluster.shards().Of(id).empty() || std::ranges::any_of(cluster.operations(), moves)))
      recipients.push_back(id);
  }
  return recipients;
}

void RoleAssigner::Tick() {
  const GroupRole& role = context_.record().role();
  const ClusterIdentity& identity = context_.cluster->identity();
  if (role.epoch() == 0 && (identity.reign == 0 || identity.version < kStandbyClusterVersion))
    return;
  if (!IsCurrent()) {
    recovered_at_ = context_.cluster->ids().recovered_at;
    groups_.clear();
    lifetime_.Renew();
  }
  std::erase_if(groups_, [this](const auto& item) {
    return !item.second.calling && context_.cluster->FindGroup(item.first) == nullptr;
  });
  const bool awaits_quiet = HidesVersions(role) && role.follows() && !role.purge();
  for (GroupId id : Recipients()) {
    const Group& group = groups_[id];
    const bool outdated = !group.assigned || IsNewerRole(role, group.assigned->role());
    const bool due = outdated || (awaits_quiet && !group.assigned->quiet());
    if (due && !group.calling && context_.loop->Now() >= group.next_call) Assign(id);
  }
}

void RoleAssigner::Assign(GroupId id) {
  internal::v1::StandbyRequest request;
  request.mutable_assign()->set_group_id(id.value());
  *request.mutable_assign()->mutable_role() = context_.record().role();
  request.mutable_assign()->set_keyspace(KeyspaceOfGroup(*context_.cluster, id));
  groups_.at(id).calling = true;
  auto take = [this, id](const absl::StatusOr<internal::v1::StandbyResponse>& response) {
    Group& group = groups_.at(id);
    const MonotonicTime now = context_.loop->Now();
    const bool progress =
        response.ok() &&
        (!group.assigned || IsNewerRole(response->assigned().role(), group.assigned->role()));
    group.calling = false;
    group.next_call = progress ? kLongAgo : now + milliseconds(40);
    group.problem.Note(response.status(), now);
    if (response.ok() &&
        (progress || !IsNewerRole(group.assigned->role(), response->assigned().role())))
      group.assigned = response->assigned();
    if (progress) on_progress_();
  };
  auto assigned = lifetime_.Bind([take](const auto& response) { take(UnwrapStandby(response)); });
  context_.caller->ToLeader(id, WrapStandby(request), std::chrono::seconds(2),
                            Posted(context_.loop, assigned));
}

bool RoleAssigner::HasEpoch(GroupId group) const {
  const uint64_t epoch = context_.record().role().epoch();
  if (epoch == 0) return true;
  auto found = groups_.find(group);
  return IsCurrent() && found != groups_.end() && found->second.assigned &&
         found->second.assigned->role().epoch() == epoch;
}

bool RoleAssigner::AllAssigned() const {
  const GroupRole& role = context_.record().role();
  return role.epoch() == 0 || std::ranges::all_of(Recipients(), [&](GroupId id) {
           return HasEpoch(id) && groups_.at(id).assigned->role().purge() == role.purge();
         });
}

bool RoleAssigner::AllQuiet() const {
  return AllAssigned() && std::ranges::all_of(Recipients(), [this](GroupId id) {
           return groups_.at(id).assigned->quiet();
         });
}

Timestamp RoleAssigner::FencedAt() const {
  uint64_t highest = 0;
  for (const auto& [id, group] : groups_)
    highest = std::max(highest, group.assigned ? group.assigned->fenced_at() : 0);
  return Timestamp(highest);
}

std::optional<GroupRole> RoleAssigner::NewerRole() const {
  for (const auto& [id, group] : groups_) {
    if (group.assigned && IsNewerRole(group.assigned->role(), context_.record().role()))
      return group.assigned->role();
  }
  return std::nullopt;
}

StandbyProblem RoleAssigner::problem() const {
  for (GroupId id : groups_.empty() ? std::vector<GroupId>() : Recipients()) {
    auto group = groups_.find(id);
    if (group == groups_.end() || group->second.problem.error.ok()) continue;
    const StandbyProblem& problem = group->second.problem;
    return {
        {problem.error.code(), absl::StrCat("group ", id.value(), ": ", problem.error.message())},
        problem.since};
  }
  return {};
}

}  // namespace kvd::node
