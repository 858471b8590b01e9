#include "shardctrler/driver/operator_guard.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "shardctrler/scheduler/standing.h"

namespace kvd::shardctrler {
namespace {

// Groups that a refusal names; of the others it gives the number.
constexpr size_t kGroupsNamed = 5;

size_t VotersAsked(const State& state) {
  return VotersFor(state.settings()[Setting::kReplicas], SIZE_MAX);
}

// What is left of groups once a store does not serve any more.
class Withdrawal {
 public:
  Withdrawal(const State& state, const View& view, StoreId store)
      : state_(state), standing_(state, view), store_(store) {
    for (const auto& [id, s] : state.stores()) {
      if (s.state != StoreState::kServing || !standing_.HasRoom(id)) continue;
      ++with_room_;
      if (id == store) withdrawn_has_room_ = true;
    }
  }

  // Replicas that the group can have, up to what the settings ask for: those on stores that go on
  // serving, and new ones on stores that have none yet.
  size_t Possible(const Group& group, bool withdrawn) const {
    size_t stay = 0, have_room = 0;
    for (const Replica& r : group.replicas) {
      bool serves = state_.FindStore(r.store)->state == StoreState::kServing;
      if (!serves || !standing_.Answers(r.store) || (withdrawn && r.store == store_)) continue;
      ++stay;
      have_room += standing_.HasRoom(r.store) ? 1 : 0;
    }
    size_t others = with_room_ - (withdrawn && withdrawn_has_room_ ? 1 : 0) - have_room;
    return std::min(VotersAsked(state_), stay + others);
  }
  // Replicas on stores that answer now, up to what the settings ask for.
  size_t Now(const Group& group) const {
    auto count = std::count_if(group.replicas.begin(), group.replicas.end(),
                               [this](const Replica& r) { return standing_.Answers(r.store); });
    return std::min(VotersAsked(state_), static_cast<size_t>(count));
  }

 private:
  const State& state_;
  const Standing standing_;
  const StoreId store_;
  size_t with_room_ = 0;  // stores that serve and can take replicas in
  bool withdrawn_has_room_ = false;
};

std::string Names(const std::vector<GroupId>& groups) {
  size_t named = std::min(groups.size(), kGroupsNamed);
  std::string names =
      absl::StrJoin(groups.begin(), groups.begin() + static_cast<ptrdiff_t>(named), ", ",
                    [](std::string* out, GroupId id) { absl::StrAppend(out, id.value()); });
  std::string text = absl::StrCat(groups.size() == 1 ? "group " : "groups ", names);
  if (groups.size() > named) absl::StrAppend(&text, " and ", groups.size() - named, " more");
  return text;
}

absl::Status CheckReplicas(const State& state, const Standing& standing, const Operation& o) {
  const Group* group = state.FindGroup(o.group);
  if (group == nullptr) return absl::OkStatus();
  std::set<StoreId> after;
  size_t now = 0;
  StoreId leaves;
  for (const Replica& r : group->replicas) {
    now += standing.Answers(r.store) ? 1 : 0;
    bool removed = std::find(o.removed.begin(), o.removed.end(), r.id) != o.removed.end();
    if (removed) {
      leaves = r.store;
    } else {
      after.insert(r.store);
    }
  }
  for (const Replica& r : o.added) after.insert(r.store);
  auto answer = static_cast<size_t>(std::count_if(
      after.begin(), after.end(), [&](StoreId store) { return standing.Answers(store); }));
  if (2 * answer <= after.size() && !after.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("group ", o.group.value(), " would have ", answer, " of ", after.size(),
                     " replicas on live stores, which is not a majority"));
  }
  size_t asked = VotersAsked(state);
  if (answer >= std::min(asked, now) || !leaves) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("group ", o.group.value(), " would have ", answer, " of the ", asked,
                   " replicas that the setting `replicas` requires. Replace store ", leaves.value(),
                   ": kvctl member replace ", leaves.value(), " NEW --group ", o.group.value(),
                   "; or lower the setting first: kvctl setting set replicas ",
                   VotersFor(answer, SIZE_MAX), " --force"));
}

absl::Status CheckMove(const State& state, const Standing& standing, const Operation& o) {
  auto shard = state.shards().Find(o.shard);
  if (shard == state.shards().end() || state.FindGroup(o.to) == nullptr) return absl::OkStatus();
  for (GroupId group : {shard->second.group, o.to}) {
    if (standing.HasMajority(group)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "group ", group.value(), " has no majority on live stores: shard ", o.shard.value(),
        " cannot be moved ", group == o.to ? "to" : "from", " it; see kvctl recover --plan"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckWithdrawal(const State& state, const View& view, StoreId id, StoreState to) {
  const Store* store = state.FindStore(id);
  bool another = std::any_of(state.stores().begin(), state.stores().end(), [id](const auto& s) {
    return s.first != id && s.second.state == StoreState::kServing;
  });
  // The machine refuses each of these, and says why.
  bool refused = !another || (to == StoreState::kGone && state.HoldsReplica(id));
  if (store == nullptr || store->state != StoreState::kServing || refused) return absl::OkStatus();
  Withdrawal withdrawal(state, view, id);
  std::vector<GroupId> worse;
  size_t least = SIZE_MAX;
  for (const auto& [group_id, group] : state.groups()) {
    size_t after = withdrawal.Possible(group, true);
    // What is missing already is not this command's doing.
    if (after >= withdrawal.Now(group) || after >= withdrawal.Possible(group, false)) continue;
    worse.push_back(group_id);
    least = std::min(least, after);
  }
  if (worse.empty()) return absl::OkStatus();
  bool drains = to == StoreState::kDraining;
  return absl::FailedPreconditionError(
      absl::StrCat(Names(worse), " would have ", least, " of ", VotersAsked(state),
                   " replicas: no other live, serving store with free space can replace store ",
                   id.value(), ". Add a store first, or force it: kvctl store ",
                   drains ? "drain " : "remove ", id.value(), " --force"));
}

absl::Status RefuseLossOfLiveStore(const State& state, const View& view, StoreId id,
                                   uint64_t heard_ms) {
  Standing standing(state, view);
  std::vector<GroupId> stopped;
  for (GroupId group_id : state.group_table().On(id)) {
    const Group& group = *state.FindGroup(group_id);
    auto left = std::count_if(group.replicas.begin(), group.replicas.end(), [&](const Replica& r) {
      return r.store != id && standing.Answers(r.store);
    });
    if (static_cast<size_t>(left) <= group.replicas.size() / 2) stopped.push_back(group_id);
  }
  std::string loss = absl::StrCat("the replicas of ", state.group_table().On(id).size(), " groups");
  if (!stopped.empty()) absl::StrAppend(&loss, ", and with them the majority of ", Names(stopped));
  return absl::FailedPreconditionError(absl::StrCat(
      "store ", id.value(), " is not lost: the controller's leader heard from it ", heard_ms,
      " ms ago. To drain it first: kvctl store drain ", id.value(), " --wait. To discard ", loss,
      " anyway: kvctl store remove ", id.value(), " --lost --force"));
}

absl::Status CheckOperation(const State& state, const View& view, const Operation& o) {
  Standing standing(state, view);
  switch (o.kind) {
    case OperationKind::kMove: return CheckMove(state, standing, o);
    case OperationKind::kChangeReplicas: return CheckReplicas(state, standing, o);
    case OperationKind::kRestartGroup:
      // A program of version 1 can't read the command, so it must not reach the log.
      if (state.identity().version >= kRestartGroupClusterVersion) return absl::OkStatus();
      return absl::FailedPreconditionError(
          "restart_group: the cluster has version 1 until all its stores run a release that "
          "supports version 2: upgrade them first, see kvctl status");
    default: return absl::OkStatus();
  }
}

}  // namespace kvd::shardctrler
