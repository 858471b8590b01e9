#include "server/controller/quotas/quota_ledger.h"

#include <utility>

#include "proto/types/cluster_identity.h"
#include "server/cluster/jobs/output_targets.h"

namespace kvd::node {

std::map<std::string, StorageQuota> QuotaLedger::Quotas() const {
  std::map<std::string, StorageQuota> quotas;
  if (cluster_->identity().version < kQuotaClusterVersion) return quotas;
  for (const v1::Quota& quota : access_->record().rules().quotas())
    quotas[quota.prefix()] = {quota.prefix(), quota.bytes(), quota.history_bytes()};
  for (const auto& [name, keyspace] : cluster_->keyspaces()) {
    if (keyspace.spec.quota_bytes == 0 || keyspace.spec.deleted) continue;
    StorageQuota& quota = quotas[EtcdPrefixOf(name)];
    if (quota.bytes == 0)
      quota = {EtcdPrefixOf(name), keyspace.spec.quota_bytes, quota.history_bytes,
               /*of_keyspace=*/true};
  }
  return quotas;
}

void QuotaLedger::Take(const internal::v1::QuotaTable& report) {
  for (const auto& entry : report.entries()) {
    for (const internal::v1::GroupUsage& usage : entry.groups())
      reported_[entry.prefix()][GroupId(usage.group_id())] = usage;
  }
}

internal::v1::QuotaTable QuotaLedger::Table() {
  internal::v1::QuotaTable table;
  table.set_revision(revision());
  auto reported = std::exchange(reported_, {});
  for (const auto& [prefix, quota] : Quotas()) {
    auto* entry = table.add_entries();
    entry->set_prefix(prefix);
    entry->set_bytes(quota.bytes);
    entry->set_history_bytes(quota.history_bytes);
    entry->set_of_keyspace(quota.of_keyspace);
    if (cluster_->shards().empty()) continue;
    for (GroupId group : GroupsServing(*cluster_, {QuotaKeysOf(*entry)})) {
      internal::v1::GroupUsage& usage = reported[prefix][group];
      usage.set_group_id(group.value());
      *entry->add_groups() = reported_[prefix][group] = usage;
    }
    if (!ClusterUsage(*entry).complete) entry->set_last_live(totals_->TotalOf(prefix));
  }
  return table;
}

v1::ListQuotasResponse QuotaLedger::ToList(const internal::v1::QuotaTable& table) const {
  v1::ListQuotasResponse list;
  for (const auto& entry : table.entries()) {
    StorageQuota quota = StorageQuotaOf(entry);
    ClusterUsage sum(entry);
    auto* listed = list.add_quotas();
    listed->mutable_quota()->set_prefix(quota.prefix);
    listed->mutable_quota()->set_bytes(quota.bytes);
    listed->mutable_quota()->set_history_bytes(quota.history_bytes);
    listed->set_live_bytes(sum.usage.live);
    listed->set_history_bytes(sum.usage.history);
    listed->set_recent_history_bytes(sum.usage.recent);
    listed->set_unmeasured_bytes(sum.usage.unmeasured);
    listed->set_complete(sum.complete);
    bool full = quota.limits_values() && sum.usage.live >= quota.bytes;
    const auto* keyspace = cluster_->FindKeyspace(std::string(KeyspaceOfKey(quota.prefix)));
    if (keyspace != nullptr && keyspace->spec.quota_bytes != 0 && !keyspace->spec.deleted &&
        EtcdPrefixOf(keyspace->spec.name) == quota.prefix) {
      listed->set_keyspace(keyspace->spec.name);
      listed->set_keyspace_quota_bytes(keyspace->spec.quota_bytes);
      listed->set_keyspace_bytes(sum.keyspace_bytes);
      full = full || keyspace->spec.IsFull(sum.keyspace_bytes);
    }
    listed->set_state(full ? "full" : quota.CheckWrite(sum.usage).ok() ? "ok" : "history-full");
  }
  return list;
}

}  // namespace kvd::node
