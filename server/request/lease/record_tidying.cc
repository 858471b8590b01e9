#include "server/request/lease/record_tidying.h"

#include <utility>

#include "proto/types/lease_records.h"

namespace kvd::lease {
namespace {

// Each has a condition, and a write has at most 128 before cluster version 10.
constexpr uint64_t kRecordsAtOnce = 100;
constexpr Duration kRest = std::chrono::seconds(3);
// Where most records are of no use any more.
constexpr Duration kRestOfMany = milliseconds(20);

}  // namespace

void RecordTidying::Continue() {
  if (!busy_ && timer_ == nullptr) LookAfter(kRest);
}

void RecordTidying::LookAfter(Duration pause) {
  timer_ = loop_->After(pause, [this] {
    timer_.reset();
    Look();
  });
}

void RecordTidying::Look() {
  busy_ = true;
  KeyRange records{next_.empty() ? LeasesPrefix() : next_, PrefixEnd(LeasesPrefix())};
  Execute execute = in_office_();
  FindAttached(execute, records, kRecordsAtOnce, lifetime_.Bind([this, execute](const auto& found) {
    busy_ = false;
    if (found.ok()) Delete(execute, *found);
  }));
}

void RecordTidying::Delete(const Execute& execute, const AttachedKeys& found) {
  next_ = found.next;
  RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  for (const AttachedKeys::Key& key : found.keys) {
    if (key.attached) continue;
    std::string record = AttachedKey(key.lease, key.key);
    // The key may have been put with the lease again.
    v1::Condition* same = batch->add_conditions();
    same->set_key(record);
    same->set_version_equals(key.version);
    v1::BatchOperation* op = batch->add_operations();
    op->set_key(std::move(record));
    op->mutable_delete_();
  }
  size_t useless = static_cast<size_t>(batch->operations_size());
  if (useless == 0) return;
  busy_ = true;
  bool many = useless > found.keys.size() / 2;
  execute(std::move(item), lifetime_.Bind([this, many](const auto&) {
    busy_ = false;
    if (many && timer_ == nullptr) LookAfter(kRestOfMany);
  }));
}

}  // namespace kvd::lease
