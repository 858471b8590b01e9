#include "client/lib/kv/recipe_call.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/time_max.h"
#include "client/lib/kv/transaction_keys.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

// Replaces the result of the read. Returns whether it was the same.
bool ReplaceRows(v1::PlannedRead* read, Transaction::Rows rows) {
  auto same = [](const v1::PlannedRead::Row& planned, const auto& row) {
    return planned.key() == row.first && planned.value() == row.second;
  };
  if (std::equal(read->rows().begin(), read->rows().end(), rows.begin(), rows.end(), same))
    return true;
  read->clear_rows();
  for (auto& [key, value] : rows) {
    v1::PlannedRead::Row* row = read->add_rows();
    row->set_key(std::move(key));
    row->set_value(std::move(value));
  }
  return false;
}

// Gives the plan the transaction's results. Returns whether all were the same.
absl::StatusOr<bool> RepeatReads(Transaction& t, v1::TransactionPlan* plan) {
  std::vector<std::string> keys;
  for (const v1::PlannedRead& read : plan->reads()) {
    if (read.end().empty()) keys.push_back(read.key());
  }
  auto values = t.MultiGet(keys);
  if (!values.ok()) return values.status();
  auto value = values->begin();
  bool same = true;
  for (v1::PlannedRead& read : *plan->mutable_reads()) {
    absl::StatusOr<Transaction::Rows> rows = Transaction::Rows();
    if (!read.end().empty()) {
      rows = read.reverse() ? t.ScanReverse(read.key(), read.end(), read.limit())
                            : t.Scan(read.key(), read.end(), read.limit());
    } else if (std::optional<std::string>& found = *value++) {
      rows->emplace_back(read.key(), *std::move(found));
    }
    if (!rows.ok()) return rows.status();
    same &= ReplaceRows(&read, *std::move(rows));
  }
  return same;
}

bool SetsLifetime(const v1::BatchOperation::Put& put) {
  return put.keep_lifetime() || put.ttl_ms() != 0;
}

absl::Status PutWithLifetime(Transaction& t, const std::string& key,
                             const v1::BatchOperation::Put& put) {
  if (!put.keep_lifetime())
    return t.PutWithTtl(key, put.value(), std::chrono::milliseconds(put.ttl_ms()));
  // The released class Transaction has no such method, and a program's own class cannot gain one.
  if (auto* keys = dynamic_cast<TransactionKeys*>(&t))
    return keys->PutKeepingLifetime(key, put.value());
  return absl::UnimplementedError(
      "this transaction cannot keep a record's TTL: pass the one that Client::Transact provides");
}

absl::Status AddPlannedWrites(Transaction& t, const v1::TransactionPlan& plan) {
  for (const v1::BatchOperation& write : plan.writes()) {
    if (write.has_delete_() || (write.has_put() && write.put().lease_id() == 0)) continue;
    return absl::UnimplementedError(
        absl::StrCat("the store has planned a write of key ", Printable(write.key()),
                     " that this client cannot add to a transaction: upgrade the client"));
  }
  // Only these writes can be refused, so they come first.
  for (const v1::BatchOperation& write : plan.writes()) {
    if (!SetsLifetime(write.put())) continue;
    if (absl::Status put = PutWithLifetime(t, write.key(), write.put()); !put.ok()) return put;
  }
  for (const v1::BatchOperation& write : plan.writes()) {
    if (write.has_delete_()) t.Delete(write.key());
    if (write.has_put() && !SetsLifetime(write.put())) t.Put(write.key(), write.put().value());
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckUtf8(std::string_view what, std::string_view text) {
  if (IsUtf8(text)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(ToAbsl(what), " ", Printable(text), " is not valid UTF-8"));
}

absl::Status FollowPlan(
    Transaction& transaction,
    const std::function<absl::StatusOr<v1::TransactionPlan>(v1::TransactionPlan)>& request_plan) {
  // Each round settles at least one further step of the operation's reads.
  constexpr int kRoundsMax = 100;
  v1::TransactionPlan known;
  for (int round = 0; round < kRoundsMax; ++round) {
    auto plan = request_plan(std::exchange(known, {}));
    if (!plan.ok()) return plan.status();
    auto same = RepeatReads(transaction, &*plan);
    if (!same.ok()) return same.status();
    if (!*same) {
      known.mutable_reads()->Swap(plan->mutable_reads());
      continue;
    }
    if (!plan->has_error()) return AddPlannedWrites(transaction, *plan);
    // After a conflict, Push chooses another position.
    absl::Status error = ParseStatus(plan->error().SerializeAsString());
    if (ReasonOf(error) != ErrorReason::kConflict || absl::IsAlreadyExists(error)) return error;
  }
  return ConflictError("", "the store's reads keep differing from those of the transaction");
}

RecipeWait::RecipeWait(std::chrono::milliseconds wait)
    : until_(std::chrono::steady_clock::now() + std::clamp(wait, {}, kTimeMax)) {}

v1::WaitOptions RecipeWait::Next() {
  constexpr std::chrono::milliseconds kRequestWaitMax(30'000);
  const auto left =
      std::chrono::ceil<std::chrono::milliseconds>(until_ - std::chrono::steady_clock::now());
  continues_ = left > kRequestWaitMax;
  v1::WaitOptions options;
  options.set_ms(static_cast<uint64_t>(std::clamp(left, {}, kRequestWaitMax).count()));
  options.set_continues(continues_);
  return options;
}

}  // namespace kvd::client
