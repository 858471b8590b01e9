#include "server/request/lease/lease_ending.h"

#include "proto/foundation/base/fault_point.h"
#include "proto/types/lease_records.h"
#include "server/request/protocol/translate.h"

namespace kvd::lease {
namespace {

// Each key has a condition, and a write has at most 128 before cluster version 10.
constexpr uint64_t kKeysAtOnceMax = 100;

void AddDelete(const std::string& key, v1::BatchRequest* batch) {
  v1::BatchOperation* op = batch->add_operations();
  op->set_key(key);
  op->mutable_delete_();
}

void AddPresent(const std::string& key, v1::BatchRequest* batch) {
  v1::Condition* condition = batch->add_conditions();
  condition->set_key(key);
  condition->set_absent(false);
}

}  // namespace

void LeaseEnding::Start() {
  FindAttached(execute_, AttachedTo(lease_), kKeysAtOnceMax,
               [self = shared_from_this()](const auto& found) {
                 if (!found.ok()) return self->done_(found.status());
                 self->Delete(*found);
               });
}

void LeaseEnding::Delete(const AttachedKeys& attached) {
  if (begun_ && attached.keys.empty()) return done_(absl::OkStatus());
  RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  // First an own key of the stores: its group coordinates the write.
  std::string first = begun_ ? AttachedKey(lease_, attached.keys.front().key) : LeaseKey(lease_);
  AddPresent(first, batch);
  if (!begun_) {
    AddDelete(first, batch);
    AddDelete(OwnerKey(lease_), batch);
    v1::BatchOperation* ended = batch->add_operations();
    ended->set_key(EndedKey(lease_));
    ended->mutable_put()->set_ttl_ms(kEndedMillis);
    // A key that was put with the lease since then would be left.
    KeyRange records = AttachedTo(lease_);
    v1::Condition* same = batch->add_conditions();
    same->set_key(records.start);
    same->mutable_unchanged()->set_end(records.end);
    same->mutable_unchanged()->set_since(attached.read_at);
  }
  for (const AttachedKeys::Key& key : attached.keys) {
    AddDelete(AttachedKey(lease_, key.key), batch);
    if (!key.attached) continue;
    v1::Condition* same = batch->add_conditions();
    same->set_key(key.key);
    // Further modifications must not postpone the end of the lease.
    if (key.modified) {
      same->set_put_version_equals(key.version);
    } else {
      same->set_version_equals(key.version);
    }
    AddDelete(key.key, batch);
  }
  KVD_FAULT_POINT(kLeaseEnds);
  execute_(std::move(item), [self = shared_from_this(), more = attached.more](const auto& out) {
    absl::Status status = service::ErrorOf(out);
    if (!status.ok()) return self->done_(status);
    const v1::BatchResponse& batch = out.batch();
    // Else a key was written meanwhile: it is looked at again.
    bool gone = batch.conditions_held() || (!self->begun_ && batch.failed_condition() == 0);
    if (batch.conditions_held() && !more) return self->done_(absl::OkStatus());
    self->begun_ = self->begun_ || gone;
    self->Start();
  });
}

}  // namespace kvd::lease
