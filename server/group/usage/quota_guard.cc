#include "server/group/usage/quota_guard.h"

#include "kvd/internal/v1/etcd.pb.h"
#include "proto/types/error.h"
#include "server/group/etcd/errors.h"
#include "server/group/usage/quota_exemptions.h"

namespace kvd::shard {
namespace {

// The space that an exempt write frees is unknown, so it is admitted only up to twice the limits.
absl::Status CheckDoubled(QuotaAccount account, const absl::Status& refusal) {
  account.quota.bytes *= 2;
  account.quota.history_bytes *= 2;
  absl::Status status = account.CheckWrite();
  return status.ok() || ReasonOf(status) == ErrorReason::kBusy ? status : refusal;
}

}  // namespace

absl::Status QuotaGuard::CheckCommand(const Command& command) const {
  const std::vector<std::string>& of_write = command.transaction->drained_queues;
  absl::Status status = CheckOperations(
      command.operations, of_write.empty() ? DrainedQueues(command.operations) : of_write);
  if (status.ok()) status = CheckOperations(command.otherwise, /*drained=*/{});
  for (const CheckedBlock& block : command.output->blocks) status.Update(CheckBlock(block));
  if (command.kind != CommandKind::kEtcd) return status;
  etcd::ForEachPutKey(*command.etcd, [&](std::string_view key) {
    status.Update(CheckPut(key, [](std::string_view /*prefix*/) { return false; }));
  });
  bool refused = !status.ok() && ReasonOf(status) != ErrorReason::kBusy;
  return refused && !command.etcd->has_load() ? etcd::NoSpace() : status;
}

absl::Status QuotaGuard::CheckOperations(const std::vector<Operation>& operations,
                                         const std::vector<std::string>& drained) const {
  for (const Operation& op : operations) {
    if (op.type == Operation::Type::kDelete || IsPartOfClaim(op)) continue;
    absl::Status status = CheckPut(
        op.key, [&](std::string_view prefix) { return MayExceedQuota(op, drained, prefix); });
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status QuotaGuard::CheckPut(std::string_view key,
                                  absl::FunctionRef<bool(std::string_view)> may_exceed) const {
  absl::Status status;
  for (const QuotaAccount* account : map_.AccountsOf(key)) {
    absl::Status fits = account->CheckWrite();
    if (!fits.ok() && may_exceed(account->quota.prefix)) fits = CheckDoubled(*account, fits);
    status.Update(fits);
  }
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
