#include "server/request/lease/attach.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "proto/types/lease_records.h"
#include "server/request/protocol/lease_check.h"

namespace kvd::lease {
namespace {

using Done = std::function<void(ResponseItem)>;

constexpr size_t kAttachedBytesMax = kKeyBytesMax - kLeaseKeyBytes;

// The answer to a write whose conditions from `conditions` on were added, and operations from
// `operations` on.
ResponseItem WithoutRecords(ResponseItem out, int conditions, int operations) {
  if (!out.has_batch()) return out;
  v1::BatchResponse* batch = out.mutable_batch();
  if (!batch->conditions_held() && batch->failed_condition() >= static_cast<uint32_t>(conditions)) {
    ResponseItem ended;
    ended.set_id(out.id());
    KVD_CHECK(ended.mutable_error()->ParseFromString(SerializeStatus(NoLeaseToAttachError())));
    return ended;
  }
  while (batch->items_size() > operations) batch->mutable_items()->RemoveLast();
  return out;
}

absl::Status AttachBatch(v1::BatchRequest* batch, Done* done) {
  std::set<uint64_t> leases;
  int conditions = batch->conditions_size();
  int operations = batch->operations_size();
  for (int i = 0; i < operations; ++i) {
    uint64_t id = batch->operations(i).put().lease_id();
    if (id == 0) continue;
    v1::BatchOperation* op = batch->mutable_operations(i);
    if (op->key().size() > kAttachedBytesMax)
      return LimitError("key of a put with a lease", kAttachedBytesMax, op->key().size(), "bytes");
    op->mutable_put()->clear_lease_id();
    leases.insert(id);
    v1::BatchOperation* record = batch->add_operations();
    record->set_key(AttachedKey(id, batch->operations(i).key()));
    record->mutable_put();
  }
  for (const v1::BatchOperation& op : batch->otherwise()) {
    if (op.has_put() && op.put().lease_id() != 0)
      return absl::InvalidArgumentError("otherwise: a put in this branch cannot have a lease_id");
  }
  if (leases.empty()) return absl::OkStatus();
  // That the lease has ended would be taken for a condition that did not hold.
  if (!batch->otherwise().empty())
    return absl::InvalidArgumentError("otherwise: must be empty if a put has a lease_id");
  for (uint64_t id : leases) {
    v1::Condition* there = batch->add_conditions();
    there->set_key(LeaseKey(id));
    there->set_absent(false);
  }
  *done = [conditions, operations, done = std::move(*done)](ResponseItem out) {
    done(WithoutRecords(std::move(out), conditions, operations));
  };
  return absl::OkStatus();
}

// A put's answer, from that of a batch with this put alone.
ResponseItem ToWrite(ResponseItem out) {
  if (!out.has_batch()) return out;
  ResponseItem write;
  write.set_id(out.id());
  v1::BatchResponse* batch = out.mutable_batch();
  v1::WriteResponse* response = write.mutable_write();
  response->mutable_header()->Swap(batch->mutable_header());
  response->set_applied(batch->conditions_held());
  response->set_version(batch->version());
  response->set_failed_condition(batch->failed_condition());
  response->set_current_version(batch->current_version());
  return write;
}

}  // namespace

absl::Status Attach(RequestItem* item, Done* done) {
  if (item->has_batch()) return AttachBatch(item->mutable_batch(), done);
  if (!item->has_put() || item->put().lease_id() == 0) return absl::OkStatus();
  v1::PutRequest put;
  put.Swap(item->mutable_put());
  v1::BatchRequest* batch = item->mutable_batch();
  batch->mutable_header()->Swap(put.mutable_header());
  batch->mutable_conditions()->Swap(put.mutable_conditions());
  v1::BatchOperation* op = batch->add_operations();
  op->mutable_key()->swap(*put.mutable_key());
  op->mutable_put()->mutable_value()->swap(*put.mutable_value());
  op->mutable_put()->set_crc32c(put.crc32c());
  op->mutable_put()->set_has_crc32c(put.has_crc32c());
  op->mutable_put()->set_ttl_ms(put.ttl_ms());
  op->mutable_put()->set_lease_id(put.lease_id());
  *done = [done = std::move(*done)](ResponseItem out) { done(ToWrite(std::move(out))); };
  return AttachBatch(batch, done);
}

}  // namespace kvd::lease
