#include "client/kvctl/restore/restore_growth.h"

#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/live_comparison.h"
#include "client/tools/backup/narrow_chain.h"
#include "client/tools/targets/chain_hold.h"
#include "proto/types/storage_quota.h"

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
  const uint64_t now = backup::WallTimestamp();
  auto take = [&](backup::Row& saved, Verdict verdict) {
    const bool expired = saved.version().expires_at() != 0 && saved.version().expires_at() <= now;
    BulkRow row{.key = saved.key(),
                .value = saved.version().value(),
                .deletes = saved.deleted() || expired};
    if (verdict == Verdict::kAbsent && !row.deletes) growth->Add(row, std::nullopt);
    return verdict == Verdict::kDiffers ? replace(row) : absl::OkStatus();
  };
  absl::Status status = comparison.Run(
      take, [&](const std::string& key) { return replace({.key = key, .deletes = true}); });
  if (!status.ok()) return status;
  return true;
}

absl::Status CheckRestoreFitsQuotas(const std::vector<backup::Link>& chain,
                                    const backup::Contents& contents,
                                    backup::RestoreOptions options, Client* client) {
  auto growth = backup::KeyspaceGrowth::Read(options.stores, options.range);
  if (!growth.ok() || !growth->limits_values() ||
      !growth->MayExceed(contents.bytes + contents.keys * kQuotaBytesPerVersion))
    return growth.status();
  for (const KeyRange& part : backup::BulkPartsOf(options.range)) {
    options.range = part;
    absl::StatusOr<bool> compared = AddRestoreGrowth(chain, options, client, &*growth);
    if (!compared.ok() || !*compared) return compared.status();
  }
  return growth->CheckNetEffect();
}

}  // namespace kvd::kvctl
