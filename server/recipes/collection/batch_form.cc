#include "server/recipes/collection/batch_form.h"

namespace kvd::served {
namespace {

template <class Request>
v1::BatchOperation* BeginBatch(const Request& request, RequestItem* item) {
  v1::BatchRequest* batch = item->mutable_batch();
  *batch->mutable_header() = request.header();
  *batch->mutable_conditions() = request.conditions();
  v1::BatchOperation* operation = batch->add_operations();
  operation->set_key(request.key());
  return operation;
}

// Removes the results of the added operations, and their version if nothing else was written.
void RemoveAdded(const RequestItem& write, v1::BatchResponse* response) {
  const auto& branch =
      response->conditions_held() ? write.batch().operations() : write.batch().otherwise();
  const int count = write.has_batch() ? branch.size() : response->conditions_held() ? 1 : 0;
  if (response->items_size() <= count) return;
  response->mutable_items()->DeleteSubrange(count, response->items_size() - count);
  for (int i = 0; i < count; ++i) {
    const bool needs_key = write.has_batch() ? branch[i].has_delete_() || branch[i].has_change_ttl()
                                             : write.has_delete_();
    if (!needs_key || response->items(i).existed()) return;
  }
  response->clear_version();
}

}  // namespace

RequestItem ToBatchForm(const RequestItem& write) {
  if (write.has_batch()) return write;
  RequestItem item;
  if (write.has_put()) {
    v1::BatchOperation::Put* put = BeginBatch(write.put(), &item)->mutable_put();
    put->set_value(write.put().value());
    put->set_crc32c(write.put().crc32c());
    put->set_has_crc32c(write.put().has_crc32c());
    put->set_ttl_ms(write.put().ttl_ms());
    put->set_lease_id(write.put().lease_id());
  } else if (write.has_append()) {
    v1::BatchOperation::Append* append = BeginBatch(write.append(), &item)->mutable_append();
    append->set_suffix(write.append().suffix());
    append->set_crc32c(write.append().crc32c());
    append->set_has_crc32c(write.append().has_crc32c());
  } else if (write.has_increment()) {
    BeginBatch(write.increment(), &item)->mutable_increment()->set_delta(write.increment().delta());
  } else {
    BeginBatch(write.delete_(), &item)->mutable_delete_();
  }
  return item;
}

ResponseItem FromBatchForm(const RequestItem& write, ResponseItem response) {
  if (!response.has_batch()) return response;
  RemoveAdded(write, response.mutable_batch());
  if (write.has_batch()) return response;
  v1::BatchResponse batch = std::move(*response.mutable_batch());
  v1::WriteResponse* single = response.mutable_write();
  single->mutable_header()->Swap(batch.mutable_header());
  single->set_applied(batch.conditions_held());
  single->set_version(batch.version());
  single->set_failed_condition(batch.failed_condition());
  single->set_current_version(batch.current_version());
  if (batch.items().empty()) return response;
  single->set_existed(batch.items(0).existed());
  single->set_counter(batch.items(0).counter());
  single->set_length(batch.items(0).length());
  return response;
}

}  // namespace kvd::served
