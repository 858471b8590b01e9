#include "server/controller/cluster/controller_desk.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "server/cluster/routing/record_read.h"
#include "server/controller/cluster/controller_health.h"
#include "server/controller/cluster/operator_gate.h"
#include "server/controller/cluster/routing_answer.h"

namespace kvd::node {

namespace wire = internal::v1;
using Case = wire::StoreRequest;

constexpr uint32_t kBusiestMax = 1'000;
constexpr size_t kOperationIdsMax = 1'000;

void ControllerDesk::Handle(const wire::StoreRequest& request, const Done& done) {
  wire::StoreResponse out;
  absl::Status status;
  switch (request.request_case()) {
    case Case::kListStores: ListStores(request.list_stores(), out.mutable_list_stores()); break;
    case Case::kListGroups: ListGroups(out.mutable_list_groups()); break;
    case Case::kQuery:
    case Case::kListConfigs: return ReadConfigs(request, done);
    case Case::kDescribeShard:
      status = DescribeShard(request.describe_shard(), out.mutable_describe_shard());
      break;
    case Case::kListOperations:
      status = ListOperations(request.list_operations(), out.mutable_list_operations());
      break;
    case Case::kListSettings: ListSettings(out.mutable_list_settings()); break;
    case Case::kListKeyspaces: *out.mutable_list_keyspaces() = role_->ListKeyspaces(); break;
    case Case::kExplain: status = Explain(request.explain(), out.mutable_explain()); break;
    case Case::kScatter: return Scatter(request.scatter(), done);
    default: {
      auto command = CommandOf(request);
      if (!command.ok()) return done(command.status());
      auto kind = request.request_case();
      bool force = request.set_store_state().force();
      return role_->gate().Run(*std::move(command), force, [kind, done](const auto& result) {
        if (!result.ok()) return done(result.status());
        wire::StoreResponse out;
        switch (kind) {
          case Case::kBegin:
            out.mutable_begin()->set_operation_id(result->operation.value());
            break;
          case Case::kChangeKeyspace: out.mutable_change_keyspace(); break;
          case Case::kCancel: out.mutable_cancel(); break;
          case Case::kSetStoreState: out.mutable_set_store_state(); break;
          case Case::kSetStoreLabel: out.mutable_set_store_label(); break;
          default: out.mutable_set_setting(); break;
        }
        done(std::move(out));
      });
    }
  }
  if (!status.ok()) return done(status);
  done(std::move(out));
}

void ControllerDesk::ReadConfigs(const wire::StoreRequest& request, const Done& done) const {
  auto read = [this, request]() -> absl::StatusOr<wire::StoreResponse> {
    wire::StoreResponse out;
    absl::Status status = request.has_query()
                              ? Query(request.query(), out.mutable_query())
                              : ListConfigs(request.list_configs(), out.mutable_list_configs());
    if (!status.ok()) return status;
    return out;
  };
  auto may_continue = [this, alive = lifetime_.Observe()] {
    return !alive.expired() && role_->ready();
  };
  RespondFromRecords({group_->disk(), read, may_continue}, done);
}

void ControllerDesk::FillLoad(const shardctrler::Shard& shard, v1::QueryResponse::Load* out) const {
  out->set_operation_id(shard.operation.value());
  const shardctrler::ShardReport* report = role_->load().Find(shard.id);
  if (report == nullptr || !IsLed(*role_, shard.group)) return;
  out->set_known(true);
  out->set_bytes(report->bytes);
  out->set_reads(report->reads);
  out->set_writes(report->writes);
  out->set_hot_key(report->hot_key);
  out->set_hot_percent(report->hot_percent);
}

absl::Status ControllerDesk::Query(const v1::QueryRequest& request, v1::QueryResponse* out) const {
  const shardctrler::State& state = role_->state();
  if (request.busiest() > 0) return Busiest(request, out);
  ConfigNumber number = request.config() == 0 ? state.ids().config : ConfigNumber(request.config());
  out->set_config(number.value());
  size_t most = request.limit() == 0 ? kRoutingShardsMax
                                     : std::min<size_t>(request.limit(), kRoutingShardsMax);
  auto add = [&](const std::string& start, const shardctrler::Shard& shard) {
    *out->add_shards() = ShardMessage(start, shard);
    if (request.loads()) FillLoad(shard, out->add_loads());
  };
  if (number != state.ids().config) {
    auto page = shardctrler::ReadConfig(group_->reader(), number, group_->meta().clock,
                                        group_->meta().safe_point, request.next_key(), most);
    if (!page.ok()) return page.status();
    for (const auto& [start, shard] : page->shards) add(start, shard);
    out->set_next_key(page->next_key);
    return absl::OkStatus();
  }
  const auto& shards = state.shards().shards();
  auto it = shards.lower_bound(request.next_key());
  for (; it != shards.end() && static_cast<size_t>(out->shards_size()) < most; ++it)
    add(it->first, it->second);
  if (it != shards.end()) out->set_next_key(it->first);
  return absl::OkStatus();
}

absl::Status ControllerDesk::Busiest(const v1::QueryRequest& request,
                                     v1::QueryResponse* out) const {
  if (request.busiest() > kBusiestMax)
    return LimitError("busiest", kBusiestMax, request.busiest(), "shards");
  const shardctrler::State& state = role_->state();
  out->set_config(state.ids().config.value());
  for (ShardId id : role_->load().Busiest(request.busiest())) {
    auto shard = state.shards().Find(id);
    // It was merged, and what was told of it last came late.
    if (shard == state.shards().end() || !IsLed(*role_, shard->second.group)) continue;
    *out->add_shards() = ShardMessage(shard->first, shard->second);
    FillLoad(shard->second, out->add_loads());
  }
  return absl::OkStatus();
}

void ControllerDesk::AddOperation(OperationId id, const shardctrler::Operation& o,
                                  v1::ListOperationsResponse* out) const {
  auto* listed = out->add_operations();
  listed->set_operation_id(id.value());
  listed->set_kind(std::string(ToString(o.kind)));
  listed->set_phase(std::string(ToString(o.phase)));
  listed->set_reason(o.reason);
  listed->set_trouble(role_->Trouble(id));
  listed->set_shard_id(o.shard.value());
  listed->set_key(o.key);
  listed->set_other_shard_id(o.other.value());
  listed->set_group_id(o.group.value());
  listed->set_to_group_id(o.to.value());
  for (const shardctrler::Replica& r : o.added) listed->add_added_stores(r.store.value());
  for (ReplicaId r : o.removed) listed->add_removed_replicas(r.value());
  listed->set_opened(o.opened.value());
  listed->set_changed(o.changed.value());
}

absl::Status ControllerDesk::ListOperations(const v1::ListOperationsRequest& request,
                                            v1::ListOperationsResponse* out) const {
  const shardctrler::State& state = role_->state();
  if (request.operation_ids_size() > static_cast<int>(kOperationIdsMax))
    return LimitError("operation_ids", kOperationIdsMax,
                      static_cast<uint64_t>(request.operation_ids_size()), "operations");
  if (OperationId wanted(request.operation_id()); wanted) {
    const shardctrler::Operation* o = state.FindOperation(wanted);
    if (o == nullptr)
      return absl::NotFoundError(absl::StrCat("there is no operation ", wanted.value()));
    AddOperation(wanted, *o, out);
    return absl::OkStatus();
  }
  if (!request.operation_ids().empty()) {
    for (uint64_t id : request.operation_ids()) {
      const shardctrler::Operation* o = state.FindOperation(OperationId(id));
      if (o != nullptr) AddOperation(OperationId(id), *o, out);
    }
    return absl::OkStatus();
  }
  for (const auto& [id, o] : state.operations()) {
    if (request.over() || shardctrler::IsOpen(o.phase)) AddOperation(id, o, out);
  }
  return absl::OkStatus();
}

void ControllerDesk::ListSettings(v1::ListSettingsResponse* out) const {
  for (const auto& info : shardctrler::kSettings) {
    auto* listed = out->add_settings();
    listed->set_name(std::string(info.name));
    listed->set_value(role_->state().settings()[info.setting]);
    listed->set_initial(info.initial);
    listed->set_min(info.min);
    listed->set_max(info.max);
    listed->set_meaning(std::string(info.meaning));
  }
}

}  // namespace kvd::node
