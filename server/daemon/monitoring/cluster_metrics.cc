#include "server/daemon/monitoring/cluster_metrics.h"

#include <chrono>
#include <limits>
#include <map>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "proto/foundation/version/version.h"
#include "proto/types/role_text.h"
#include "server/controller/backup/schedule_role.h"
#include "server/controller/cluster/controller_health.h"
#include "server/controller/standby/standby_role.h"
#include "server/health/trouble_table.h"

namespace kvd::server {
namespace {

using shardctrler::OperationKind;
using shardctrler::Phase;
using shardctrler::StoreState;

std::string Text(std::string_view name) { return std::string(name); }

// So that a kind that never happens is a zero, not a gap.
constexpr OperationKind kKinds[] = {OperationKind::kMove,           OperationKind::kSplit,
                                    OperationKind::kMerge,          OperationKind::kCreateGroup,
                                    OperationKind::kChangeReplicas, OperationKind::kRetireGroup,
                                    OperationKind::kRestartGroup};

void CollectOperations(const node::ControllerRole& role, service::Metrics* metrics) {
  std::map<OperationKind, double> open;
  for (const auto& [id, o] : role.state().operations()) {
    if (shardctrler::IsOpen(o.phase)) ++open[o.kind];
  }
  for (OperationKind kind : kKinds) {
    metrics->Set("kvd_controller_operations_open", "Operations in progress, by kind", open[kind],
                 {{"kind", Text(ToString(kind))}});
    for (Phase phase : {Phase::kDone, Phase::kCancelled}) {
      auto ended = role.ended().find({kind, phase});
      metrics->SetTotal("kvd_controller_operations_total",
                        "Operations that ended while this store led the controller",
                        ended == role.ended().end() ? 0 : static_cast<double>(ended->second),
                        {{"kind", Text(ToString(kind))}, {"result", Text(ToString(phase))}});
    }
  }
}

void CollectSchedules(const v1::ListSchedulesResponse& list, service::Metrics* metrics) {
  auto seconds = [](uint64_t timestamp) {
    return static_cast<double>(MillisOf(Timestamp(timestamp))) / 1e3;
  };
  for (const v1::BackupScheduleStatus& status : list.schedules()) {
    const std::map<std::string, std::string> labels = {{"target", status.schedule().target()}};
    metrics->Set("kvd_backup_restorable_timestamp_seconds",
                 "Newest restorable time of a backup target, as Unix time; 0 if there is none",
                 seconds(status.restorable()), labels);
    metrics->Set("kvd_backup_oldest_timestamp_seconds",
                 "Oldest restorable time of a backup target, as Unix time; 0 if none is known",
                 seconds(status.window().oldest()), labels);
    metrics->Set("kvd_backup_verified_timestamp_seconds",
                 "End of the target's last deep verification, as Unix time; 0 if there was none",
                 seconds(status.verification().finished()), labels);
    metrics->Set("kvd_backup_verification_failed",
                 "1 if the last deep verification of a backup target found a defect",
                 status.verification().error().empty() ? 0 : 1, labels);
    metrics->Set("kvd_backup_history_bytes",
                 "Growth of all replicas since the target's last complete backup began",
                 static_cast<double>(status.history_bytes()), labels);
  }
}

void CollectQueues(const served::Census& census, service::Metrics* metrics) {
  for (const auto& [name, counts] : census.Queues()) {
    auto set = metrics->GaugeSetter({{"queue", absl::CHexEscape(name)}});
    set("kvd_queue_ready_items", "Items of a queue that wait for a worker", counts.ready());
    set("kvd_queue_taken_items", "Items of a queue that workers have claimed", counts.taken());
    set("kvd_queue_delayed_items", "Items of a queue that are not due yet", counts.delayed());
    set("kvd_queue_oldest_ready_seconds", "Time that the first ready item of a queue has waited",
        static_cast<double>(counts.oldest_ready_ms()) / 1e3);
  }
}

void CollectStores(const node::ControllerRole& role, service::Metrics* metrics) {
  const health::ClusterView view = node::HealthOf(role);
  std::map<StoreState, double> stores;
  double silent = 0;
  for (const auto& [id, store] : role.state().stores()) {
    // A store that is down does not serve, whatever its state says.
    ++(view.silent.contains(id) ? silent : stores[store.state]);
    if (store.state == StoreState::kGone) continue;
    std::map<std::string, std::string> labels = {{"store", std::to_string(id.value())}};
    double silence = std::chrono::duration<double>(role.SilenceOf(id)).count();
    metrics->Set("kvd_controller_store_silent_seconds",
                 "Time since the controller last heard from the store", silence, labels);
    metrics->Set("kvd_controller_store_slow", "1 if the store is slow compared with the others",
                 role.load().IsSlow(id) ? 1 : 0, labels);
  }
  for (StoreState state : {StoreState::kServing, StoreState::kDraining, StoreState::kGone}) {
    metrics->Set("kvd_controller_stores", "Stores, by state", stores[state],
                 {{"state", Text(ToString(state))}});
  }
  metrics->Set("kvd_controller_stores", "Stores, by state", silent, {{"state", "silent"}});
}

// A series for each trouble, and for each kind one that is always there: an alert on a kind without
// series could not be told from one that is misspelt.
void CollectTroubles(const v1::ListTroublesResponse& own, service::Metrics* metrics) {
  auto set = [metrics](double value, const std::map<std::string, std::string>& labels) {
    metrics->Set("kvd_trouble", "1 while the health problem lasts; kvctl health explains it", value,
                 labels);
  };
  for (const health::TroubleInfo& info : health::TroubleTable()) {
    if (info.expression.empty()) set(0, {{"trouble", Text(info.name)}});
  }
  for (const health::Trouble& trouble : own.troubles()) {
    std::map<std::string, std::string> labels = {{"trouble", trouble.name()}};
    if (trouble.group_id() != 0) labels["group"] = std::to_string(trouble.group_id());
    if (trouble.store_id() != 0) labels["store"] = std::to_string(trouble.store_id());
    set(1, labels);
  }
}

void CollectCopies(const std::vector<raft::CopyProgress>& copies, service::Metrics* metrics) {
  auto collect = [metrics](const raft::CopyProgress& copy,
                           const std::map<std::string, std::string>& labels) {
    auto set = metrics->GaugeSetter(labels);
    set("kvd_copy_done_bytes", "Bytes that a snapshot, log replay or shard move has copied",
        copy.bytes);
    set("kvd_copy_size_bytes", "Estimated size of the copy", copy.Total());
    set("kvd_copy_bytes_per_second", "Mean rate of the copy", copy.BytesPerSecond());
    set("kvd_copy_remaining_seconds", "Estimated time until the copy ends, 0 if unknown",
        copy.RemainingSeconds().value_or(0));
  };
  // Queries then return 0 instead of no data.
  if (copies.empty())
    collect({}, {{"kind", "none"}, {"group", "0"}, {"store", "0"}, {"shard", "0"}});
  for (const raft::CopyProgress& copy : copies) {
    collect(copy, {{"kind", copy.KindName()},
                   {"group", std::to_string(copy.group.value())},
                   {"store", std::to_string(copy.to.value())},
                   {"shard", std::to_string(copy.shard.value())}});
  }
}

void CollectStandby(const v1::StandbyStatus& status, service::Metrics* metrics) {
  auto set = metrics->GaugeSetter({{"by", "leader"}});
  const bool follows = !status.addresses().empty();
  set("kvd_standby", "1 if the cluster follows a primary", follows ? 1 : 0);
  set("kvd_standby_lag_seconds",
      "Age of the writes that a promotion would keep; 0 on a primary, +Inf without a complete copy",
      follows && !status.promotable() ? std::numeric_limits<double>::infinity()
                                      : static_cast<double>(status.lag_ms()) / 1e3);
  set("kvd_standbys", "Standbys for which the cluster keeps history", status.standbys_size());
}

}  // namespace

void CollectCluster(node::Node* node, const service::ClusterService& cluster,
                    service::Metrics* metrics) {
  for (auto kind : {v1::ClusterRole::PRIMARY, v1::ClusterRole::STANDBY, v1::ClusterRole::READ_ONLY,
                    v1::ClusterRole::REPLACED}) {
    metrics->Set("kvd_cluster_role", "1 for the cluster's role, as this store knows it",
                 node->role().kind() == kind ? 1 : 0, {{"role", RoleName(kind)}});
  }
  metrics->SetTotal("kvd_requests_forwarded_total", "Requests forwarded to another store",
                    static_cast<double>(node->dispatcher().forwarded()));
  metrics->SetTotal("kvd_migration_bytes_total",
                    "Bytes of rows received with shards that moved to this store",
                    static_cast<double>(node->importer().bytes()));
  const node::BackgroundBudget& budget = node->budget();
  for (auto [kind, rate] : {std::pair("repair", budget.repair),
                            {"backup", budget.backup},
                            {"balance", budget.balance}}) {
    metrics->Set("kvd_background_limit_bytes_per_second",
                 "Rate that background work may use, by kind", static_cast<double>(rate),
                 {{"kind", kind}});
  }
  CollectCopies(node->DataCopies(), metrics);
  for (size_t i = 0; i < node->lanes(); ++i)
    CollectQueues(node->lane(i).dispatcher().census(), metrics);
  metrics->Set("kvd_clock_ahead_seconds",
               "This store's wall clock minus the median of its groups' voters",
               static_cast<double>(cluster.health().ClockAheadMillis()) / 1e3);
  metrics->Set("kvd_build_info", "Always 1; the labels are the program's version and commit", 1,
               {{"version", kProgramVersion}, {"commit", kProgramCommit}});
  metrics->Set("kvd_cluster_version", "Current cluster version", node->identity().version);
  metrics->Set("kvd_program_cluster_version", "Highest cluster version that this store supports",
               kProgramClusterVersion);
  const node::ControllerRole* role = node->controller();
  bool leads = role != nullptr && role->ready();
  metrics->Set("kvd_controller_leads", "1 if this store leads the controller", leads ? 1 : 0);
  v1::ListTroublesResponse own = cluster.OwnTroubles();
  CollectTroubles(own, metrics);
  if (!leads) return;
  const shardctrler::State& state = role->state();
  auto set = metrics->GaugeSetter({{"by", "leader"}});
  set("kvd_controller_groups", "Data groups", state.groups().size() - 1);
  set("kvd_controller_shards", "Shards", state.shards().size());
  set("kvd_controller_config", "Number of the newest config", state.ids().config.value());
  set("kvd_controller_bytes", "Approximate disk size of all shards", role->load().total().bytes);
  set("kvd_controller_schedule_seconds", "Duration of the last scheduling pass",
      std::chrono::duration<double>(role->schedule_time()).count());
  if (own.whole()) {
    set("kvd_backup_age_seconds", "Age of the last successful backup; +Inf if there is none",
        own.has_last_backup() ? static_cast<double>(own.last_backup().seconds())
                              : std::numeric_limits<double>::infinity());
    set("kvd_pin_age_seconds", "Age of the oldest history that a backup or a job pins; 0 if none",
        own.oldest_pin().seconds());
  }
  CollectSchedules(node->schedules()->List(), metrics);
  CollectStandby(node->standby()->Describe(), metrics);
  CollectOperations(*role, metrics);
  CollectStores(*role, metrics);
}

}  // namespace kvd::server
