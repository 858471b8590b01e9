// Which stores and groups there are, and what each is now.
#include "server/controller/cluster/controller_desk.h"
#include "server/controller/cluster/controller_health.h"
#include "server/controller/cluster/routing_answer.h"

namespace kvd::node {

void ControllerDesk::ListStores(const v1::ListStoresRequest& request,
                                v1::ListStoresResponse* out) const {
  const shardctrler::State& state = role_->state();
  const health::ClusterView view = HealthOf(*role_);
  std::map<StoreId, uint32_t> coming;
  for (const auto& [id, o] : state.operations()) {
    if (!shardctrler::IsOpen(o.phase) || o.kind != shardctrler::OperationKind::kChangeReplicas)
      continue;
    for (const shardctrler::Replica& r : o.added) ++coming[r.store];
  }
  for (const auto& [id, store] : state.stores()) {
    if (store.state == shardctrler::StoreState::kGone && !request.gone()) continue;
    auto* listed = out->add_stores();
    *listed->mutable_store() = StoreMessage(id, store);
    listed->set_replicas(static_cast<uint32_t>(state.group_table().On(id).size()) + coming[id]);
    listed->set_silent_ms(static_cast<uint64_t>(
        std::chrono::duration_cast<milliseconds>(role_->SilenceOf(id)).count()));
    listed->set_condition(health::ConditionOf(view, id));
    const shardctrler::StoreReport* report = role_->load().Find(id);
    // What a silent store told last says nothing of now.
    if (report == nullptr || view.silent.contains(id)) continue;
    listed->set_leads(static_cast<uint32_t>(role_->load().LeadsOf(id)));
    listed->set_slow(role_->load().WhySlow(id));
    listed->set_sync_us(static_cast<uint64_t>(report->sync_ms * 1e3));
    listed->set_disk_free(report->disk_free);
    listed->set_disk_size(report->disk_size);
  }
}

void ControllerDesk::ListGroups(v1::ListGroupsResponse* out) const {
  const health::ClusterView view = HealthOf(*role_);
  for (const auto& [id, group] : role_->state().groups()) {
    auto* listed = out->add_groups();
    *listed->mutable_group() = GroupMessage(id, group);
    listed->set_state(std::string(ToString(group.state)));
    listed->set_shards(role_->state().shards().Of(id).size());
    listed->set_operation_id(group.operation.value());
    listed->set_condition(health::ConditionOf(view, id));
    shardctrler::Amounts amounts = role_->load().Of(id);
    listed->set_bytes(amounts.bytes);
    // A group without a leader answers nothing; its bytes are as they were told last.
    if (!IsLed(*role_, id)) continue;
    listed->set_leader_store_id(role_->load().LeaderOf(id).value());
    listed->set_load(amounts.load);
  }
}

}  // namespace kvd::node
