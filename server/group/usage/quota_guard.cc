#include "server/group/usage/quota_guard.h"

#include <algorithm>

#include "kvd/internal/v1/etcd.pb.h"
#include "proto/types/error.h"
#include "proto/types/recipe_keys.h"
#include "server/group/etcd/errors.h"

namespace kvd::shard {
namespace {

// The workers of a queue must claim its items before they can delete them. A claim may come with
// the records of its lease, a count of attempts and the deletion of its waiter.
bool IsQueueClaim(const Command& command) {
  constexpr size_t kClaimOperationsMax = 5, kClaimBytesMax = 256;
  const std::vector<Operation>& all = command.operations;
  return all.size() <= kClaimOperationsMax && command.otherwise.empty() &&
         std::ranges::any_of(
             all, [](const Operation& op) { return op.leased && recipes::ItemOfClaim(op.key); }) &&
         std::ranges::all_of(all,
                             [](const Operation& op) { return op.value.size() <= kClaimBytesMax; });
}

// A failed or delayed item moves to a new key, and workers take no other item until it has moved.
bool MovesQueueItem(const Command& command) {
  constexpr size_t kMoveOperationsMax = 12;
  bool removes = false;
  for (const Operation& op : command.operations) {
    std::string_view stem(op.key.data(),
                          op.key.size() - std::min(op.key.size(), recipes::kNumberDigits));
    bool numbered = recipes::NumberIn(stem, op.key).has_value();
    if (!numbered && !op.key.ends_with('#')) return false;
    removes = removes || (numbered && op.type == Operation::Type::kDelete &&
                          (stem.ends_with('!') || stem.ends_with("/@")));
  }
  return removes && command.operations.size() <= kMoveOperationsMax && command.otherwise.empty();
}

// Setting a TTL, and dropping an index of a collection, must write before they can free space.
bool PreparesDeletes(const Command& command) {
  constexpr size_t kDefinitionBytesMax = 64 << 10;
  return command.otherwise.empty() &&
         std::ranges::all_of(command.operations, [](const Operation& op) {
           return op.type == Operation::Type::kDelete ||
                  (op.type == Operation::Type::kSetTtl && op.ttl_ms != 0) ||
                  (op.key.ends_with("/.collection") && op.value.size() <= kDefinitionBytesMax);
         });
}

// The space that such writes free is unknown, so they are admitted only up to twice the quota.
bool FitsDoubledQuotas(const UsageMap& map, const Command& command) {
  auto fits = [](const QuotaAccount* account) {
    QuotaAccount doubled = *account;
    doubled.quota.bytes *= 2;
    return doubled.CheckWrite().ok();
  };
  return std::ranges::all_of(command.operations, [&](const Operation& op) {
    return std::ranges::all_of(map.AccountsOf(op.key), fits);
  });
}

}  // namespace

absl::Status QuotaGuard::CheckCommand(const Command& command) const {
  absl::Status status;
  if (IsQueueClaim(command)) return status;
  for (const auto* operations : {&command.operations, &command.otherwise}) {
    for (const Operation& op : *operations) {
      if (status.ok() && op.type != Operation::Type::kDelete) status = CheckPut(op.key);
    }
  }
  if (!status.ok() && (MovesQueueItem(command) || PreparesDeletes(command)) &&
      FitsDoubledQuotas(map_, command))
    return absl::OkStatus();
  for (const CheckedBlock& block : command.output->blocks) status.Update(CheckBlock(block));
  if (command.kind != CommandKind::kEtcd) return status;
  etcd::ForEachPutKey(*command.etcd, [&](std::string_view key) { status.Update(CheckPut(key)); });
  bool refused = !status.ok() && ReasonOf(status) != ErrorReason::kBusy;
  return refused && !command.etcd->has_load() ? etcd::NoSpace() : status;
}

absl::Status QuotaGuard::CheckPut(std::string_view key) const {
  absl::Status status;
  for (const QuotaAccount* account : map_.AccountsOf(key)) status.Update(account->CheckWrite());
  if (!status.ok() && ReasonOf(status) == ErrorReason::kBusy && map_.on_due) map_.on_due();
  return status;
}

// Counts only applied blocks, because this one may be a repetition.
absl::Status QuotaGuard::CheckBlock(const CheckedBlock& block) const {
  absl::Status status;
  for (const QuotaAccount* account : map_.AccountsOf(block.first_key)) {
    uint64_t bytes = 0;
    for (const auto& [token, staged] : staged_) {
      auto found = staged.bytes.find(account->quota.prefix);
      if (found != staged.bytes.end()) bytes += found->second;
    }
    StorageUsage usage = account->InCluster();
    if (account->complete)
      status.Update(account->quota.CheckStaged(usage.live + usage.unmeasured, bytes));
  }
  return status;
}

void QuotaGuard::NoteStaged(Timestamp token, const CheckedBlock& block) {
  constexpr uint64_t kRunBytes = 1 << 20;
  if (map_.empty()) return;
  Staged& staged = staged_[token];
  staged.rows += block.rows;
  const std::vector<QuotaAccount*>& accounts = map_.AccountsOf(block.first_key);
  for (const QuotaAccount* account : accounts) {
    const std::string& prefix = account->quota.prefix;
    if (block.last_key.starts_with(prefix)) staged.bytes[prefix] += block.bytes;
  }
  auto& runs = staged.runs;
  if (runs.empty() || runs.back().second >= kRunBytes ||
      map_.AccountsOf(runs.back().first) != accounts)
    runs.emplace_back(block.first_key, 0);
  uint64_t bytes = block.bytes + block.rows * kQuotaBytesPerVersion;
  runs.back().second += bytes;
  if (map_.AccountsOf(block.last_key) != accounts) runs.emplace_back(block.last_key, bytes);
}

void QuotaGuard::NotePublished(const OutputRecord& record) {
  const Staged& staged = staged_[record.token];
  for (const auto& [key, bytes] : staged.runs) map_.NoteWrite(key, bytes, /*deletes=*/false);
  // An earlier leader may have staged some of the rows.
  map_.NoteRange(record.range, /*counted=*/staged.rows == record.rows);
  Forget(record.token);
}

}  // namespace kvd::shard
