#include "server/controller/cluster/controller_health.h"

#include "proto/types/cluster_identity.h"

namespace kvd::node {
namespace {

// A store reports each second, and at once when another store leads the controller.
constexpr Duration kReportsWithin = std::chrono::seconds(3);

// No store has the id 0: it was silent since this leader began.
Duration LedFor(const ControllerRole& role) { return role.SilenceOf(StoreId()); }

bool WasHeard(const ControllerRole& role, StoreId store) {
  return role.SilenceOf(store) < LedFor(role);
}

bool IsSilent(const ControllerRole& role, StoreId store) {
  return role.SilenceOf(store) >= (WasHeard(role, store) ? health::kSilentAfter : kReportsWithin);
}

}  // namespace

bool KnowsStores(const ControllerRole& role) {
  // After a pause of this process all stores seem silent, and another replica may lead.
  Duration awake = std::min(LedFor(role), role.TimeSincePause());
  if (awake >= kReportsWithin) return true;
  for (const auto& [id, store] : role.state().stores()) {
    if (store.state != shardctrler::StoreState::kGone && role.SilenceOf(id) >= awake) return false;
  }
  return true;
}

bool IsLed(const ControllerRole& role, GroupId group) {
  StoreId leader = role.load().LeaderOf(group);
  return leader && !IsSilent(role, leader);
}

health::ClusterView HealthOf(const ControllerRole& role) {
  health::ClusterView view;
  view.state = &role.state();
  view.load = &role.load();
  view.program_version = kProgramClusterVersion;
  view.keyspaces = role.ListKeyspaces();
  view.knows_leaders = KnowsStores(role);
  for (const auto& [id, store] : role.state().stores()) {
    if (store.state == shardctrler::StoreState::kGone || !IsSilent(role, id)) continue;
    view.silent.emplace(id, role.SilenceOf(id));
    if (!WasHeard(role, id)) view.unheard.insert(id);
  }
  for (const auto& [id, store] : role.state().stores()) {
    std::optional<bool> encrypts = role.Encrypts(id);
    if (encrypts && store.state != shardctrler::StoreState::kGone) view.encrypts[id] = *encrypts;
    const internal::v1::Authorities* cas = role.AuthoritiesOf(id);
    if (cas == nullptr || store.state == shardctrler::StoreState::kGone || view.silent.contains(id))
      continue;
    health::Authorities& authorities = view.authorities[id];
    authorities.chain.insert(cas->chain().begin(), cas->chain().end());
    authorities.trusted.insert(cas->trusted().begin(), cas->trusted().end());
  }
  for (const auto& [id, o] : role.state().operations()) {
    if (!shardctrler::IsOpen(o.phase)) continue;
    std::string obstacle = role.Trouble(id);
    if (!obstacle.empty()) view.obstacles.emplace(id, std::move(obstacle));
  }
  return view;
}

}  // namespace kvd::node
