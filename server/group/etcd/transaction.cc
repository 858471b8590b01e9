// The operations of a transaction, and the keys as they see them.
#include "server/group/etcd/transaction.h"

#include "server/group/etcd/errors.h"
#include "server/group/etcd/range_builder.h"

namespace kvd::etcd {

namespace pb = etcdserverpb;

void Transaction::Add(Change change) {
  Change& added = changes_.emplace_back(std::move(change));
  auto [last, first] = last_.try_emplace(added.key, &added);
  if (first) return;
  last->second->replaced = true;
  last->second = &added;
}

absl::Status Transaction::Visit(const KeyRange& range, int64_t revision, RowVisitor visit) {
  auto at = reader_.TimestampOf(revision);
  if (!at.ok() || range.Empty()) return at.status();
  auto change = revision > 0 ? last_.end() : last_.lower_bound(range.start);
  bool goes_on = true;
  auto visit_changes_before = [&](std::string_view end) {
    for (; goes_on && change != last_.end() && change->first < end; ++change) {
      const Change& c = *change->second;
      if (c.stamp.exists()) goes_on = visit({c.key, c.stamp, c.value});
    }
  };
  absl::Status scanned = scan_({range, revision, *at}, [&](const Row& row) {
    visited_bytes_ += row.value.size();
    if (++visited_keys_ > kVisitedKeysMax || visited_bytes_ > kVisitedBytesMax) return false;
    visit_changes_before(row.key);
    bool changed = change != last_.end() && change->first == row.key;
    if (goes_on && !changed) goes_on = visit(row);
    return goes_on;
  });
  if (!scanned.ok()) return scanned;
  if (visited_keys_ > kVisitedKeysMax || visited_bytes_ > kVisitedBytesMax) {
    return Exhausted(absl::StrCat("a delete or a transaction may cover ", kVisitedKeysMax,
                                  " keys and ", kVisitedBytesMax >> 20,
                                  " MiB of values: name a smaller range"));
  }
  visit_changes_before(range.end);
  return absl::OkStatus();
}

absl::StatusOr<Change> Transaction::BeginChange(const std::string& key) {
  Change change{key};
  absl::Status read = Visit({key, key + '\0'}, 0, [&change](const Row& row) {
    change.lease_before = row.stamp.lease;
    change.bytes_before = ChargedBytes(row.key, row.value);
    return true;
  });
  if (!read.ok()) return read;
  return change;
}

absl::Status Transaction::CountReturned(size_t bytes) {
  returned_bytes_ += bytes;
  if (returned_bytes_ <= kReturnedBytesMax) return absl::OkStatus();
  return Exhausted(absl::StrCat("a write or a transaction may return ", kReturnedBytesMax >> 20,
                                " MiB: read the keys with a Range request of their own"));
}

absl::Status Transaction::Range(const pb::RangeRequest& request, pb::RangeResponse* out) {
  RangeBuilder builder(&request);
  int64_t count = 0;
  KeyRange range = StoredRange(reader_.prefix(), request.key(), request.range_end());
  absl::Status read = Visit(range, request.revision(), [&](const Row& row) {
    ++count;
    if (builder.wanted() == 0) return true;
    auto kv = std::make_unique<mvccpb::KeyValue>();
    row.Fill(kv.get(), builder.keys_only());
    builder.Add(std::move(kv));
    return true;
  });
  if (!read.ok()) return read;
  builder.Finish(count, out);
  out->mutable_header()->set_revision(revision());
  return CountReturned(builder.bytes());
}

absl::Status Transaction::Put(const pb::PutRequest& request, pb::PutResponse* out) {
  absl::Status status = CheckLease(request.lease());
  if (!status.ok()) return status;
  Change change{StoredKey(reader_.prefix(), request.key()), {}, request.value()};
  Stamp before;
  status = Visit({change.key, change.key + '\0'}, 0, [&](const Row& row) {
    before = row.stamp;
    change.bytes_before = ChargedBytes(row.key, row.value);
    if (request.ignore_value()) change.value = row.value;
    if (request.prev_kv()) row.Fill(out->mutable_prev_kv());
    return true;
  });
  if (!status.ok()) return status;
  if (!before.exists() && (request.ignore_value() || request.ignore_lease())) return KeyNotFound();
  change.stamp = before.Put(reader_.keyspace().revision + 1,
                            request.ignore_lease() ? before.lease : request.lease());
  change.lease_before = before.lease;
  Add(std::move(change));
  out->mutable_header()->set_revision(revision());
  return CountReturned(out->prev_kv().value().size());
}

absl::Status Transaction::Delete(const pb::DeleteRangeRequest& request,
                                 pb::DeleteRangeResponse* out) {
  std::vector<Change> deletes;
  Stamp tombstone{reader_.keyspace().revision + 1};
  absl::Status fits;
  absl::Status read = Visit(
      StoredRange(reader_.prefix(), request.key(), request.range_end()), 0, [&](const Row& row) {
        deletes.push_back({std::string(row.key), tombstone, "", row.stamp.lease,
                           ChargedBytes(row.key, row.value)});
        if (!request.prev_kv()) return true;
        mvccpb::KeyValue* kv = out->add_prev_kvs();
        row.Fill(kv);
        fits = CountReturned(kv->ByteSizeLong());
        return fits.ok();
      });
  read.Update(fits);
  if (!read.ok()) return read;
  for (Change& change : deletes) Add(std::move(change));
  out->set_deleted(static_cast<int64_t>(deletes.size()));
  out->mutable_header()->set_revision(revision());
  return absl::OkStatus();
}

absl::Status Transaction::Execute(const pb::RequestOp& request, pb::ResponseOp* response) {
  if (request.has_request_range())
    return Range(request.request_range(), response->mutable_response_range());
  if (request.has_request_put())
    return Put(request.request_put(), response->mutable_response_put());
  if (request.has_request_delete_range())
    return Delete(request.request_delete_range(), response->mutable_response_delete_range());
  pb::TxnResponse* chosen = response->mutable_response_txn();
  const pb::TxnRequest& txn = request.request_txn();
  const Operations& operations = chosen->succeeded() ? txn.success() : txn.failure();
  for (int i = 0; i < operations.size(); ++i) {
    absl::Status status = Execute(operations[i], chosen->mutable_responses(i));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// Of several errors etcd tells those of puts before those of ranges.
absl::Status Transaction::Run(const pb::RequestOp& request, pb::ResponseOp* response) {
  if (!request.has_request_txn()) return Execute(request, response);
  const pb::TxnRequest& txn = request.request_txn();
  pb::TxnResponse* out = response->mutable_response_txn();
  absl::Status status = Choose(txn, out);
  if (!status.ok()) return status;
  status = CheckChosen(txn, *out, [this](const auto& op) { return CheckPut(op.request_put()); });
  if (!status.ok()) return status;
  status =
      CheckChosen(txn, *out, [this](const auto& op) { return CheckRange(op.request_range()); });
  if (status.ok()) status = Execute(request, response);
  out->mutable_header()->set_revision(revision());
  return status;
}

}  // namespace kvd::etcd
