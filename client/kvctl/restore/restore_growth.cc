#include "client/kvctl/restore/restore_growth.h"

#include "client/tools/backup/live_comparison.h"
#include "proto/archive/narrow_chain.h"

namespace kvd::kvctl {

absl::StatusOr<bool> AddRestoreGrowth(const std::vector<backup::Link>& chain,
                                      const backup::RestoreOptions& options, Client* client,
                                      backup::KeyspaceGrowth* growth) {
  using Verdict = backup::LiveComparison::Verdict;
  const std::vector<backup::Link> narrowed = backup::NarrowChain(chain, options.range);
  const backup::AttachedLeases none;  // a keyspace has none of kvd's leases
  backup::LiveComparison comparison(narrowed, options, none);
  absl::StatusOr<bool> compares = comparison.Prepare();
  if (!compares.ok() || !*compares) return compares;
  auto replace = [&](const BulkRow& row) {
    size_t replaced_bytes = row.value.size();
    if (growth->limits_values()) {
      auto live = client->Get(row.key);
      if (!live.ok()) return live.status();
      replaced_bytes = live->has_value() ? (*live)->bytes.size() : 0;
    }
    growth->Add(row, replaced_bytes);
    return absl::OkStatus();
  };
  auto take = [&](backup::Row& saved, Verdict verdict) {
    BulkRow row{.key = saved.key(), .value = saved.version().value(), .deletes = saved.deleted()};
    if (verdict == Verdict::kAbsent && !row.deletes) growth->Add(row, std::nullopt);
    return verdict == Verdict::kDiffers ? replace(row) : absl::OkStatus();
  };
  absl::Status status = comparison.Run(
      take, [&](const std::string& key) { return replace({.key = key, .deletes = true}); });
  if (!status.ok()) return status;
  return true;
}

}  // namespace kvd::kvctl
