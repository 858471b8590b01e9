#include "client/tools/atomic/keyspace_growth.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvd/v1/access.grpc.pb.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::backup {
namespace {

StorageUsage UsageOfEntry(const v1::ListQuotasResponse::Entry& entry) {
  return {entry.live_bytes(), entry.history_bytes(), entry.recent_history_bytes()};
}

// Empty if a put is admitted at this usage.
std::string ProblemOfPut(const v1::ListQuotasResponse::Entry& entry) {
  const v1::Quota& limits = entry.quota();
  if (!entry.keyspace().empty() && entry.keyspace_bytes() >= entry.keyspace_quota_bytes()) {
    return absl::StrCat("etcd keyspace ", entry.keyspace(), " would grow beyond ",
                        entry.keyspace_bytes(), " bytes, and its quota is ",
                        entry.keyspace_quota_bytes(),
                        ": compact it, or raise the quota with kvctl etcd keyspace set");
  }
  StorageQuota quota{limits.prefix(), limits.bytes(), limits.history_bytes(),
                     /*of_keyspace=*/limits.bytes() == entry.keyspace_quota_bytes()};
  const StorageUsage usage = UsageOfEntry(entry);
  if (quota.CheckWrite(usage).ok()) return "";
  return absl::StrCat("prefix ", Printable(quota.prefix), " would reach ", usage.live,
                      " bytes of values and ", quota.HistoryOf(usage),
                      " of history, and its limits are ", quota.bytes, " and ",
                      quota.HistoryLimit(), ": raise them with kvctl quota set");
}

}  // namespace

absl::StatusOr<KeyspaceGrowth> KeyspaceGrowth::Read(client::AnyStore* stores,
                                                    const KeyRange& range) {
  KeyspaceGrowth growth;
  auto list = stores->Call(&v1::Access::Stub::ListQuotas, {});
  if (absl::IsUnimplemented(list.status())) return growth;
  if (!list.ok()) return list.status();
  for (const auto& entry : list->quotas()) {
    if (range.Overlaps({entry.quota().prefix(), PrefixEnd(entry.quota().prefix())}))
      growth.quotas_.push_back({entry, "", UsageOfEntry(entry)});
  }
  return growth;
}

bool KeyspaceGrowth::limits_values() const {
  return std::ranges::any_of(quotas_, [](const Quota& quota) {
    return quota.usage.quota().bytes() != quota.usage.keyspace_quota_bytes();
  });
}

void KeyspaceGrowth::Add(const BulkRow& row, std::optional<size_t> replaced_bytes) {
  uint64_t written = VersionBytes(row.key, row.value);
  uint64_t replaced = replaced_bytes ? VersionBytes(row.key, "") + *replaced_bytes : 0;
  uint64_t history = replaced + (row.deletes ? written : 0);
  for (auto& [usage, problem, before, added, removed] : quotas_) {
    if (!row.key.starts_with(usage.quota().prefix())) continue;
    added += row.deletes ? 0 : written;
    removed += replaced;
    if (std::string found = row.deletes ? "" : ProblemOfPut(usage); !found.empty()) problem = found;
    usage.set_keyspace_bytes(usage.keyspace_bytes() + written - usage.quota().prefix().size());
    usage.set_live_bytes(usage.live_bytes() - std::min(usage.live_bytes(), replaced) +
                         (row.deletes ? 0 : written));
    usage.set_history_bytes(usage.history_bytes() + history);
    usage.set_recent_history_bytes(usage.recent_history_bytes() + history);
  }
}

bool KeyspaceGrowth::MayExceed(uint64_t bytes) const {
  return std::ranges::any_of(quotas_, [bytes](const Quota& quota) {
    return quota.usage.quota().bytes() != 0 &&
           quota.usage.live_bytes() + bytes > quota.usage.quota().bytes();
  });
}

absl::Status KeyspaceGrowth::CheckNetEffect() const {
  absl::Status status;
  for (const auto& [usage, problem, before, added, removed] : quotas_) {
    const StorageQuota quota{usage.quota().prefix(), usage.quota().bytes(),
                             usage.quota().history_bytes()};
    status.Update(quota.CheckChange(before, added, removed));
  }
  return status;
}

void KeyspaceGrowth::EndAtomicChange() {
  for (Quota& quota : quotas_) quota.problem.clear();
}

absl::Status KeyspaceGrowth::Check(const std::string& change) const {
  for (const Quota& quota : quotas_) {
    if (!quota.problem.empty())
      return absl::FailedPreconditionError(
          absl::StrCat("the ", change, " does not fit, and nothing was changed: ", quota.problem));
  }
  return absl::OkStatus();
}

}  // namespace kvd::backup
