#include "server/etcd/requests/check_request.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <vector>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/etcd_keyspace.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

using etcdserverpb::RequestOp;
using Branch = google::protobuf::RepeatedPtrField<RequestOp>;

absl::Status CheckGiven(const std::string& key) {
  return key.empty() ? Invalid("key is not provided") : absl::OkStatus();
}

absl::Status CheckStorable(std::string_view prefix, const std::string& key,
                           const std::string& value) {
  const size_t bytes_max = kKeyBytesMax - prefix.size();
  if (key.size() > bytes_max)
    return Invalid(absl::StrCat("key has ", key.size(), " bytes, the limit is ", bytes_max));
  if (value.size() > kValueBytesMax) {
    return Invalid(absl::StrCat("the value of key ", Printable(key), " has ", value.size(),
                                " bytes, the limit is ", kValueBytesMax));
  }
  return CheckGiven(key);
}

absl::Status CheckFields(const RequestOp& op, std::string_view prefix, size_t operations_max);

absl::Status CheckTxn(const etcdserverpb::TxnRequest& txn, std::string_view prefix,
                      size_t operations_max) {
  auto count =
      static_cast<size_t>(std::max({txn.compare_size(), txn.success_size(), txn.failure_size()}));
  if (count > operations_max) return Invalid("too many operations in txn request");
  absl::Status status;
  for (const auto& compare : txn.compare()) status.Update(CheckGiven(compare.key()));
  for (const Branch* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& op : *branch)
      status.Update(CheckFields(op, prefix, operations_max - count));
  }
  return status;
}

absl::Status CheckFields(const RequestOp& op, std::string_view prefix, size_t operations_max) {
  if (op.has_request_range()) return CheckRangeRequest(op.request_range());
  if (op.has_request_delete_range()) return CheckGiven(op.request_delete_range().key());
  if (op.has_request_txn()) return CheckTxn(op.request_txn(), prefix, operations_max);
  if (!op.has_request_put()) return KeyNotFound();
  const etcdserverpb::PutRequest& put = op.request_put();
  absl::Status status = CheckStorable(prefix, put.key(), put.value());
  if (put.ignore_value() && !put.value().empty()) status.Update(Invalid("value is provided"));
  if (put.ignore_lease() && put.lease() != 0) status.Update(Invalid("lease is provided"));
  return status;
}

// The keys that a branch may write.
struct Writes {
  std::set<std::string_view> puts;
  std::vector<const etcdserverpb::DeleteRangeRequest*> deletes;

  // Like etcd, this compares with the end as it is written: a range without an end has no key.
  bool Has(std::string_view key) const {
    return puts.contains(key) || std::any_of(deletes.begin(), deletes.end(), [key](const auto* d) {
             return d->range_end().empty() ? key == d->key()
                                           : key >= d->key() && key < d->range_end();
           });
  }
};

// False if the branch puts a key that it writes elsewhere too. Like etcd, this checks a nested
// transaction's puts only against the deletes of those before it.
bool Collect(const Branch& branch, Writes* writes) {
  for (const RequestOp& op : branch) {
    if (op.has_request_delete_range()) writes->deletes.push_back(&op.request_delete_range());
  }
  for (const RequestOp& op : branch) {
    if (!op.has_request_txn()) continue;
    Writes success, failure;
    if (!Collect(op.request_txn().success(), &success) ||
        !Collect(op.request_txn().failure(), &failure))
      return false;
    success.puts.merge(failure.puts);
    for (std::string_view key : success.puts) {
      if (writes->Has(key)) return false;
    }
    writes->puts.merge(success.puts);
    for (const Writes* nested : {&success, &failure})
      writes->deletes.insert(writes->deletes.end(), nested->deletes.begin(), nested->deletes.end());
  }
  for (const RequestOp& op : branch) {
    if (!op.has_request_put()) continue;
    if (writes->Has(op.request_put().key())) return false;
    writes->puts.insert(op.request_put().key());
  }
  return true;
}

}  // namespace

absl::Status CheckRangeRequest(const etcdserverpb::RangeRequest& request) {
  using etcdserverpb::RangeRequest;
  absl::Status status = CheckGiven(request.key());
  if (!RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !RangeRequest::SortTarget_IsValid(request.sort_target()))
    status.Update(Invalid("invalid sort option"));
  return status;
}

absl::Status CheckOperation(const RequestOp& operation, std::string_view prefix,
                            size_t operations_max) {
  absl::Status status = CheckFields(operation, prefix, operations_max);
  if (!status.ok() || !operation.has_request_txn()) return status;
  Writes success, failure;
  bool distinct = Collect(operation.request_txn().success(), &success) &&
                  Collect(operation.request_txn().failure(), &failure);
  return distinct ? status : Invalid("duplicate key given in txn request");
}

absl::Status CheckLoad(const v1::LoadRequest& request, std::string_view prefix) {
  constexpr int kItemsMax = 10'000;
  constexpr size_t kBytesMax = 12 << 20;
  constexpr int64_t kRevisionMax = int64_t{1} << 62;
  int items = request.leases_size() + request.events_size();
  if (items > kItemsMax || request.ByteSizeLong() > kBytesMax) {
    return Invalid(absl::StrCat("the request has ", items, " leases and events in ",
                                request.ByteSizeLong(), " bytes, the limits are ", kItemsMax,
                                " and ", kBytesMax));
  }
  if (request.revision() < 1 || request.revision() > kRevisionMax) {
    return Invalid(
        absl::StrCat("revision ", request.revision(), " is out of range: 1 to ", kRevisionMax));
  }
  for (const auto& lease : request.leases()) {
    if (lease.id() != 0 && lease.ttl() > 0 && lease.ttl() <= kLeaseSecondsMax) continue;
    return Invalid(absl::StrCat("lease ", lease.id(), " with ", lease.ttl(),
                                " s needs an ID, and 1 to ", kLeaseSecondsMax, " s"));
  }
  for (const mvccpb::Event& event : request.events()) {
    const mvccpb::KeyValue& kv = event.kv();
    absl::Status storable = CheckStorable(prefix, kv.key(), kv.value());
    if (!storable.ok()) return storable;
    bool fits = kv.version() > 0 && kv.version() <= kRevisionMax && kv.create_revision() > 0 &&
                kv.create_revision() <= kv.mod_revision() &&
                kv.mod_revision() <= request.revision();
    if (fits || event.type() == mvccpb::Event::DELETE) continue;
    return Invalid(absl::StrCat("key ", Printable(kv.key()), " has version ", kv.version(),
                                " and the revisions ", kv.create_revision(), " and ",
                                kv.mod_revision(), ", which do not fit revision ",
                                request.revision()));
  }
  return absl::OkStatus();
}

}  // namespace kvd::etcd
