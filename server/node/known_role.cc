#include "server/node/known_role.h"

#include "server/cluster/standby/role_message.h"

namespace kvd::node {

void KnownRole::Take(const wire::ReportResponse& response, MonotonicTime sent) {
  // A deposed leader can respond with an older role.
  if (!response.has_role() || response.role().epoch() < get().epoch()) return;
  next_look_ = node_.loop->Now() + 2 * node_.options.report_interval;
  Adopt(response.role());
  if (response.primary_millis() != 0) node_.primary_clock->Set(response.primary_millis(), sent);
}

void KnownRole::Tick() {
  const MonotonicTime now = node_.loop->Now();
  const LocalGroup* controller = node_.groups->Find(shardctrler::kControllerGroup);
  const bool recorded = controller != nullptr && controller->machine != nullptr;
  if (recorded && controller->standby->record().role().epoch() > get().epoch())
    Adopt(RoleMessageOf(controller->standby->record()));
  if (now < next_look_) return;
  next_look_ = now + node_.options.report_interval;
  if (recorded && controller->group->meta().applied.index &&
      controller->standby->record().role().epoch() == get().epoch())
    Adopt(RoleMessageOf(controller->standby->record()));
  for (const auto& [id, local] : node_.groups->all()) {
    // A group without shards misses changes of the role.
    if (local.machine != nullptr || local.group->meta().shards.shards().empty()) continue;
    const shard::ClusterRole& role = local.group->meta().standby.role;
    if (role.epoch > get().epoch() || kind() == v1::ClusterRole::KIND_UNSPECIFIED)
      Adopt(RoleMessageOf(role));
  }
}

void KnownRole::Adopt(const v1::ClusterRole& role) {
  if (role.kind() != v1::ClusterRole::STANDBY) node_.primary_clock->Clear();
  for (auto& lane : lanes_->all()) lane->dispatcher().set_role(role);
  kind_ = role.kind();
}

}  // namespace kvd::node
