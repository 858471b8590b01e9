#include "server/cluster/replicas/quota_sync.h"

#include <utility>
#include <vector>

#include "server/cluster/quotas/usage_messages.h"

namespace kvd::node {
namespace {

void FillGroupUsage(const shard::DataGroup& group, const shard::QuotaAccount& account,
                    internal::v1::GroupUsage* out) {
  StorageUsage usage = account.InGroup();
  out->set_group_id(group.group().value());
  out->set_term(group.term().value());
  out->set_live(usage.live);
  out->set_history(usage.history);
  out->set_recent(usage.recent);
  out->set_unmeasured(usage.unmeasured);
  out->set_complete(account.complete);
  out->set_keyspace_bytes(group.meta().etcd.index.bytes());
}

}  // namespace

std::string QuotaSync::Report() const {
  internal::v1::QuotaTable report;
  report.set_revision(revision_);
  for (const auto& [id, local] : groups_->all()) {
    if (!local.group->ready()) continue;
    for (const auto& [prefix, account] : local.group->usage().Accounts()) {
      auto* entry = report.add_entries();
      entry->set_prefix(prefix);
      FillGroupUsage(*local.group, account, entry->add_groups());
    }
  }
  return report.SerializeAsString();
}

bool QuotaSync::Take(const std::string& table) {
  internal::v1::QuotaTable parsed;
  if (!parsed.ParseFromString(table)) return false;
  auto previous = std::exchange(usage_, {});
  std::map<GroupId, std::vector<shard::QuotaShare>> shares;
  for (const auto& entry : parsed.entries()) {
    std::map<GroupId, StorageUsage>& by_group = usage_[entry.prefix()];
    StorageUsage total;
    for (const internal::v1::GroupUsage& group : entry.groups()) {
      GroupId id(group.group_id());
      by_group[id] = group.term() != 0 ? StorageUsageOf(group) : previous[entry.prefix()][id];
      total += by_group[id];
    }
    for (const auto& [id, own] : by_group) {
      if (groups_->Find(id) != nullptr)
        shares[id].push_back(
            {StorageQuotaOf(entry), StorageUsage(total) -= own, own, entry.last_live()});
    }
  }
  for (const auto& [id, local] : groups_->all()) local.group->usage().SetQuotas(shares[id]);
  return std::exchange(revision_, parsed.revision()) != parsed.revision();
}

absl::StatusOr<std::string> MeasureUsage(const internal::v1::UsageRequest& request,
                                         shard::DataGroup* group) {
  shard::UsageMeter::ChangeQuery query{request.request_id(),
                                       {request.prefixes().begin(), request.prefixes().end()},
                                       {},
                                       request.exact()};
  for (uint64_t token : request.tokens()) query.tokens.emplace_back(token);
  absl::StatusOr<shard::ChangeEffects> effects = group->usage().Measure(query);
  if (!effects.ok()) return effects.status();
  internal::v1::UsageResponse response;
  const shard::UsageMap::Accounts& accounts = group->usage().Accounts();
  for (const std::string& prefix : query.prefixes) {
    auto* entry = response.add_entries();
    entry->set_added((*effects)[prefix].added);
    entry->set_removed((*effects)[prefix].removed);
    if (accounts.contains(prefix))
      FillGroupUsage(*group, accounts.at(prefix), entry->mutable_usage());
  }
  return response.SerializeAsString();
}

}  // namespace kvd::node
