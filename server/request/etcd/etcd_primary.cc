#include "server/request/etcd/etcd_primary.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/timestamp.h"
#include "server/group/etcd/errors.h"

namespace kvd::service {
namespace {

template <class Request>
absl::Status Lead(const std::string& primary, Request* request, bool* led) {
  const std::string* changed = nullptr;
  if constexpr (requires { request->operations(); }) {
    for (const auto* operations : {&request->operations(), &request->otherwise()}) {
      for (const v1::BatchOperation& op : *operations) {
        if (KeyspaceOfKey(op.key()).empty()) continue;
        if (op.put().lease_id() != 0 && op.key().starts_with(kEtcdPrefix))
          return etcd::ForeignLease(op.key());
        if (changed == nullptr) changed = &op.key();
      }
    }
  } else if (!KeyspaceOfKey(request->key()).empty()) {
    changed = &request->key();
  }
  if (changed == nullptr || KeyspaceOfKey(primary) == KeyspaceOfKey(*changed))
    return absl::OkStatus();
  auto* conditions = request->mutable_conditions();
  v1::Condition* always = conditions->Add();
  always->set_key(*changed);
  always->mutable_unchanged()->set_end(*changed + '\0');
  always->mutable_unchanged()->set_since(kTimestampMax.value() - 1);
  std::rotate(conditions->pointer_begin(), conditions->pointer_end() - 1,
              conditions->pointer_end());
  *led = true;
  return absl::OkStatus();
}

template <class Response>
void CountWithoutFirst(Response* response) {
  if (response->failed_condition() > 0)
    response->set_failed_condition(response->failed_condition() - 1);
}

}  // namespace

absl::Status LeadWithEtcdKey(RequestItem* item, std::function<void(ResponseItem)>* done) {
  if (item->put().lease_id() != 0 && item->put().key().starts_with(kEtcdPrefix))
    return etcd::ForeignLease(item->put().key());
  bool led = false;
  absl::Status status = WithOperation(*item, [&](auto operation) {
    auto* request = operation.MutableRequestOf(item);
    if constexpr (requires { request->conditions(); })
      return Lead(RoutingKey(*item), request, &led);
    return absl::OkStatus();
  });
  if (!led) return status;
  *done = [done = std::move(*done)](ResponseItem out) {
    if (out.has_batch()) CountWithoutFirst(out.mutable_batch());
    if (out.has_write()) CountWithoutFirst(out.mutable_write());
    done(std::move(out));
  };
  return status;
}

}  // namespace kvd::service
