#include "client/tools/etcd_import/wal_tail.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/tools/etcd_import/message_fields.h"
#include "etcd/lease.pb.h"

namespace kvd::etcd_import {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;

// Fields of etcd's InternalRaftRequest. Every request of the v2 API has field 2.
constexpr int kV2Field = 2, kPutField = 4, kDeleteField = 5, kTxnField = 6;
constexpr int kGrantField = 8, kRevokeField = 9;

template <class Value>
bool InRelation(const Value& left, Compare::CompareResult relation, const Value& right) {
  switch (relation) {
    case Compare::EQUAL: return left == right;
    case Compare::GREATER: return left > right;
    case Compare::LESS: return left < right;
    case Compare::NOT_EQUAL: return left != right;
    default: return true;
  }
}

bool Satisfies(const mvccpb::KeyValue& pair, const Compare& c) {
  switch (c.target()) {
    case Compare::VERSION: return InRelation(pair.version(), c.result(), c.version());
    case Compare::CREATE:
      return InRelation(pair.create_revision(), c.result(), c.create_revision());
    case Compare::MOD: return InRelation(pair.mod_revision(), c.result(), c.mod_revision());
    case Compare::VALUE: return InRelation(pair.value(), c.result(), c.value());
    case Compare::LEASE: return InRelation(pair.lease(), c.result(), c.lease());
    default: return InRelation(0, c.result(), 0);
  }
}

}  // namespace

absl::StatusOr<WalTail> WalTail::Parse(const WalEntries& entries) {
  WalTail tail;
  for (const auto& [index, data] : entries) {
    MessageFields fields;
    bool valid = fields.Parse(data);
    if (valid && fields.Bytes(kV2Field)) continue;
    Request request{.index = index};
    etcdserverpb::LeaseGrantRequest grant;
    etcdserverpb::LeaseRevokeRequest revoke;
    if (auto put = fields.Bytes(kPutField)) {
      valid = valid && request.operation.mutable_request_put()->ParseFromString(std::string(*put));
    } else if (auto deletion = fields.Bytes(kDeleteField)) {
      valid = valid && request.operation.mutable_request_delete_range()->ParseFromString(
                           std::string(*deletion));
    } else if (auto txn = fields.Bytes(kTxnField)) {
      valid = valid && request.operation.mutable_request_txn()->ParseFromString(std::string(*txn));
    } else if (auto granted = fields.Bytes(kGrantField)) {
      valid = valid && grant.ParseFromString(std::string(*granted));
    } else if (auto revoked = fields.Bytes(kRevokeField)) {
      valid = valid && revoke.ParseFromString(std::string(*revoked));
    } else if (valid) {
      continue;
    }
    if (!valid) return absl::DataLossError(absl::StrCat("WAL entry ", index, " is malformed"));
    // etcd logs a grant before it checks the TTL.
    constexpr int64_t kTtlSecondsMax = 9'000'000'000;
    request.granted = grant.ttl() <= kTtlSecondsMax ? grant.id() : 0;
    request.revoked = revoke.id();
    tail.NoteComparedValues(request.operation.request_txn());
    tail.requests_.push_back(std::move(request));
  }
  return tail;
}

void WalTail::NoteComparedValues(const etcdserverpb::TxnRequest& txn) {
  for (const Compare& compare : txn.compare()) {
    if (compare.target() != Compare::VALUE) continue;
    compared_keys_.insert(compare.key());
    compares_range_ = compares_range_ || !compare.range_end().empty();
  }
  for (const RequestOp& nested : txn.success()) NoteComparedValues(nested.request_txn());
  for (const RequestOp& nested : txn.failure()) NoteComparedValues(nested.request_txn());
}

void WalTail::AddKey(mvccpb::KeyValue pair) {
  // clear_value() would keep the memory.
  if (!compares_range_ && !compared_keys_.contains(pair.key()))
    std::string().swap(*pair.mutable_value());
  if (pair.lease() != 0) leases_with_keys_.insert(pair.lease());
  std::string key = pair.key();
  keys_.emplace(std::move(key), std::move(pair));
}

std::pair<WalTail::Keys::const_iterator, WalTail::Keys::const_iterator> WalTail::Find(
    const std::string& key, const std::string& range_end) const {
  if (range_end.empty()) return keys_.equal_range(key);
  if (range_end == std::string(1, '\0')) return {keys_.lower_bound(key), keys_.end()};
  return {keys_.lower_bound(key), keys_.lower_bound(std::max(key, range_end))};
}

bool WalTail::Holds(const Compare& compare) const {
  auto [first, end] = Find(compare.key(), compare.range_end());
  if (first == end) return compare.target() != Compare::VALUE && Satisfies({}, compare);
  return std::all_of(first, end, [&](const auto& key) { return Satisfies(key.second, compare); });
}

void WalTail::Choose(const RequestOp& operation, std::vector<const RequestOp*>* chosen) const {
  if (!operation.has_request_txn()) return chosen->push_back(&operation);
  const etcdserverpb::TxnRequest& txn = operation.request_txn();
  bool succeeds = std::all_of(txn.compare().begin(), txn.compare().end(),
                              [this](const Compare& compare) { return Holds(compare); });
  for (const RequestOp& nested : succeeds ? txn.success() : txn.failure()) Choose(nested, chosen);
}

bool WalTail::ChangesKeys(const RequestOp& operation, const std::set<int64_t>& leases) const {
  std::vector<const RequestOp*> chosen;
  Choose(operation, &chosen);
  bool changes = false;
  for (const RequestOp* op : chosen) {
    if (op->has_request_delete_range()) {
      const auto& deletion = op->request_delete_range();
      auto [first, end] = Find(deletion.key(), deletion.range_end());
      changes = changes || first != end;
    }
    if (!op->has_request_put()) continue;
    // A put that fails makes the whole request fail.
    const etcdserverpb::PutRequest& put = op->request_put();
    if (put.lease() != 0 && !leases.contains(put.lease())) return false;
    if ((put.ignore_value() || put.ignore_lease()) && !keys_.contains(put.key())) return false;
    changes = true;
  }
  return changes;
}

// The database may have the effects of some grants and revocations already. To repeat them leads to
// the same leases, so only the final set is compared.
std::optional<uint64_t> WalTail::FirstMissing(const std::map<int64_t, int64_t>& leases) const {
  std::set<int64_t> current;
  for (const auto& [id, ttl_s] : leases) current.insert(id);
  for (const Request& request : requests_) {
    if (ChangesKeys(request.operation, current) || leases_with_keys_.contains(request.revoked))
      return request.index;
    if (request.granted != 0) current.insert(request.granted);
    current.erase(request.revoked);
  }
  for (const Request& request : requests_) {
    int64_t id = request.granted != 0 ? request.granted : request.revoked;
    if (current.contains(id) != leases.contains(id)) return request.index;
  }
  return std::nullopt;
}

}  // namespace kvd::etcd_import
