// What a transaction decides before its first operation: the branches, and whether they can run.
#include <compare>

#include "server/group/etcd/errors.h"
#include "server/group/etcd/transaction.h"

namespace kvd::etcd {
namespace {

using etcdserverpb::Compare;

bool HoldsFor(const Compare& compare, const Row& row) {
  std::strong_ordering order = std::strong_ordering::equal;
  switch (compare.target()) {
    case Compare::VERSION: order = row.stamp.version <=> compare.version(); break;
    case Compare::CREATE: order = row.stamp.create <=> compare.create_revision(); break;
    case Compare::MOD: order = row.stamp.mod <=> compare.mod_revision(); break;
    case Compare::LEASE: order = row.stamp.lease <=> compare.lease(); break;
    case Compare::VALUE: order = row.value <=> std::string_view(compare.value()); break;
    default: break;
  }
  switch (compare.result()) {
    case Compare::EQUAL: return std::is_eq(order);
    case Compare::NOT_EQUAL: return std::is_neq(order);
    case Compare::GREATER: return std::is_gt(order);
    case Compare::LESS: return std::is_lt(order);
    default: return true;
  }
}

}  // namespace

absl::StatusOr<bool> Transaction::Holds(const Compare& compare) {
  bool holds = compare.target() != Compare::VALUE && HoldsFor(compare, Row());
  absl::Status read = Visit(StoredRange(reader_.prefix(), compare.key(), compare.range_end()), 0,
                            [&](const Row& row) { return holds = HoldsFor(compare, row); });
  if (!read.ok()) return read;
  return holds;
}

absl::Status Transaction::Choose(const etcdserverpb::TxnRequest& txn,
                                 etcdserverpb::TxnResponse* out) {
  out->mutable_header();
  out->set_succeeded(true);
  for (const Compare& compare : txn.compare()) {
    auto holds = Holds(compare);
    if (!holds.ok()) return holds.status();
    out->set_succeeded(*holds);
    if (!*holds) break;
  }
  for (const auto& operation : out->succeeded() ? txn.success() : txn.failure()) {
    etcdserverpb::ResponseOp* response = out->add_responses();
    if (!operation.has_request_txn()) continue;
    absl::Status chosen = Choose(operation.request_txn(), response->mutable_response_txn());
    if (!chosen.ok()) return chosen;
  }
  return absl::OkStatus();
}

absl::Status Transaction::CheckChosen(
    const etcdserverpb::TxnRequest& txn, const etcdserverpb::TxnResponse& chosen,
    absl::FunctionRef<absl::Status(const etcdserverpb::RequestOp&)> check) {
  const Operations& operations = chosen.succeeded() ? txn.success() : txn.failure();
  for (int i = 0; i < operations.size(); ++i) {
    absl::Status status =
        operations[i].has_request_txn()
            ? CheckChosen(operations[i].request_txn(), chosen.responses(i).response_txn(), check)
            : check(operations[i]);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Transaction::CheckLease(int64_t lease) const {
  return lease == 0 || reader_.keyspace().leases.contains(lease) ? absl::OkStatus()
                                                                 : LeaseNotFound();
}

absl::Status Transaction::CheckPut(const etcdserverpb::PutRequest& put) {
  if (put.ignore_value() || put.ignore_lease()) {
    auto change = BeginChange(StoredKey(reader_.prefix(), put.key()));
    if (!change.ok()) return change.status();
    if (change->bytes_before == 0) return KeyNotFound();
  }
  return CheckLease(put.lease());
}

absl::Status Transaction::CheckRange(const etcdserverpb::RangeRequest& range) const {
  if (range.revision() == 0) return absl::OkStatus();
  if (range.revision() > reader_.keyspace().revision) return FutureRevision();
  return range.revision() < reader_.keyspace().compacted ? Compacted() : absl::OkStatus();
}

}  // namespace kvd::etcd
