#include "server/node/group_recovery.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "shardctrler/state/command.h"

namespace kvd::node {
namespace {

// A controller that was lost gave out versions of the map at its own time; those that this one
// gives out are to be later, whatever the two clocks differ by.
constexpr uint64_t kClockMargin = 60'000;  // ms
constexpr int kMembersToldMax = 100;

bool Names(const google::protobuf::RepeatedField<uint64_t>& stores, StoreId store) {
  return std::find(stores.begin(), stores.end(), store.value()) != stores.end();
}

// The controller's next entry: what it makes of having lost some.
std::string RecoverCommand(const v1::RecoverGroupRequest& request, uint64_t wall_millis) {
  shardctrler::Command command;
  command.kind = shardctrler::CommandKind::kRecover;
  for (uint64_t store : request.gone_stores()) command.stores.emplace_back(store);
  shard::Command logged;
  logged.kind = shard::CommandKind::kMachine;
  logged.payload = Encode(command);
  logged.timestamp = TimestampFromMillis(wall_millis + kClockMargin);
  return Encode(logged);
}

}  // namespace

// Everybody who has a say in the group is accounted for: gone, and then removed, so that it can't
// come back; or there, and then it hears that it was put out.
absl::Status GroupRecovery::CheckGone(const v1::RecoverGroupRequest& request) const {
  GroupId group(request.group_id());
  for (const raft::Member& m : node_.host->core(group).configuration().Members()) {
    bool gone = Names(request.gone_stores(), m.store);
    if (m.store == node_.options.store) {
      if (!gone) continue;
      return absl::InvalidArgumentError(absl::StrCat("gone_stores: store ", m.store.value(),
                                                     " is the store that received the request"));
    }
    if (!gone && !Names(request.other_stores(), m.store)) {
      return absl::FailedPreconditionError(
          absl::StrCat("store ", m.store.value(), " has a replica of group ", group.value(),
                       ": it is in neither gone_stores nor other_stores"));
    }
    if (!gone || group == shardctrler::kControllerGroup || node_.IsGone(m.store)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("store ", m.store.value(),
                     " has not been removed from the cluster: first run kvctl store remove ",
                     m.store.value(), " --lost, which discards its replicas"));
  }
  return absl::OkStatus();
}

absl::Status GroupRecovery::MayRecover(const v1::RecoverGroupRequest& request) const {
  GroupId group(request.group_id());
  if (ClusterId(request.cluster_id()) != node_.options.cluster)
    return WrongClusterError(node_.options.cluster, ClusterId(request.cluster_id()));
  if (StoreId(request.store_id()) != node_.options.store) {
    return absl::FailedPreconditionError(absl::StrCat("store ", node_.options.store.value(),
                                                      " is at this address, not store ",
                                                      request.store_id()));
  }
  if (node_.groups->Find(group) == nullptr) {
    bool known = node_.routing->groups().contains(group);
    return absl::NotFoundError(known ? absl::StrCat("store ", node_.options.store.value(),
                                                    " has no replica of group ", group.value())
                                     : absl::StrCat("there is no group ", group.value()));
  }
  absl::Status may = node_.host->MayStandAlone(group);
  return may.ok() ? CheckGone(request) : may;
}

void GroupRecovery::Recover(const v1::RecoverGroupRequest& request,
                            std::function<void(absl::Status)> done) {
  absl::Status may = MayRecover(request);
  if (!may.ok()) return done(may);
  GroupId group(request.group_id());
  raft::Host::AloneRequest alone;
  alone.replica = ReplicaId(request.replica_id());
  alone.last_index = Index(request.last_index());
  alone.last_term = Term(request.last_term());
  if (group == shardctrler::kControllerGroup) {
    alone.commands.push_back(RecoverCommand(request, node_.loop->WallMillis()));
  } else if (identity_.version >= kHistoryRecordClusterVersion) {
    alone.commands = recovery_marks_.Begin(
        group, std::max(TimestampFromMillis(node_.loop->WallMillis()), node_.issued->Highest()));
  }
  node_.host->StandAlone(group, alone, std::move(done));
}

// Ordinarily the map says the same soon, once an operation is done: the controller knows.
void GroupRecovery::FillMembers(wire::ReportRequest* report) const {
  for (const auto& [id, local] : node_.groups->all()) {
    auto known = node_.routing->groups().find(id);
    if (known == node_.routing->groups().end() || !local.group->ready()) continue;
    const raft::Core& core = node_.host->core(id);
    const raft::Configuration& now = core.configuration();
    if (now.IsJoint() || core.configuration_index() > core.commit_index()) continue;
    wire::ReportRequest::Members told;
    bool differs = false;
    for (const client::Routing::Member& m : known->second) {
      if (now.IsExpelled(m.replica)) told.add_expelled(m.replica.value());
    }
    for (const raft::Member& m : now.voters) {
      auto* voter = told.add_voters();
      voter->set_replica_id(m.replica.value());
      voter->set_store_id(m.store.value());
      differs = differs || std::none_of(known->second.begin(), known->second.end(),
                                        [&](const auto& k) { return k.replica == m.replica; });
    }
    if (!differs && told.expelled().empty()) continue;
    told.set_group_id(id.value());
    recovery_marks_.Describe(&told);
    *report->add_members() = std::move(told);
    if (report->members_size() == kMembersToldMax) return;
  }
}

}  // namespace kvd::node
