#include "server/etcd/api/line.h"

#include "absl/strings/str_format.h"
#include "proto/types/key_range.h"
#include "server/etcd/api/services.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {

pb::RangeRequest LineOf(const std::string& name, pb::RangeRequest::SortOrder order) {
  pb::RangeRequest line;
  line.set_key(name + '/');
  line.set_range_end(PrefixEnd(line.key()));
  line.set_sort_target(pb::RangeRequest::CREATE);
  line.set_sort_order(order);
  line.set_limit(1);
  return line;
}

pb::RequestOp IfCreated(const std::string& key, int64_t revision) {
  pb::RequestOp operation;
  pb::Compare* compare = operation.mutable_request_txn()->add_compare();
  compare->set_key(key);
  compare->set_target(pb::Compare::CREATE);
  compare->set_create_revision(revision);
  return operation;
}

void SetPut(const election::LeaderKey& place, const std::string& value, pb::RequestOp* op) {
  op->mutable_request_put()->set_key(place.key());
  op->mutable_request_put()->set_value(value);
  op->mutable_request_put()->set_lease(place.lease());
}

pb::RequestOp Leaving(const election::LeaderKey& place) {
  pb::RequestOp operation = IfCreated(place.key(), place.rev());
  operation.mutable_request_txn()->add_success()->mutable_request_delete_range()->set_key(
      place.key());
  return operation;
}

void Waiter::Join(const std::string& name, int64_t lease, const std::string* value) {
  constexpr int64_t kOwnLeaseSeconds = 60;
  if (lease == 0) {
    pb::LeaseGrantRequest grant;
    grant.set_ttl(kOwnLeaseSeconds);
    return GrantLease(grant, this,
                      OrEnd(shared_from_this(), [this, name, value](wire::EtcdAnswer& answer) {
                        Join(name, answer.lease().id(), value);
                      }));
  }
  place_.set_name(name);
  place_.set_key(absl::StrFormat("%s/%x", name, lease));
  place_.set_lease(lease);
  pb::RequestOp operation = IfCreated(place_.key(), 0);
  pb::TxnRequest* txn = operation.mutable_request_txn();
  SetPut(place_, value != nullptr ? *value : "", txn->add_success());
  txn->add_failure()->mutable_request_range()->set_key(place_.key());
  if (value != nullptr) {
    pb::TxnRequest* update = txn->add_failure()->mutable_request_txn();
    pb::Compare* differs = update->add_compare();
    differs->set_key(place_.key());
    differs->set_target(pb::Compare::VALUE);
    differs->set_result(pb::Compare::NOT_EQUAL);
    differs->set_value(*value);
    SetPut(place_, *value, update->add_success());
  }
  Execute(std::move(operation), shared_from_this(), [this](pb::ResponseOp* op, int64_t revision) {
    const pb::TxnResponse& joined = op->response_txn();
    place_.set_rev(joined.succeeded()
                       ? revision
                       : joined.responses(0).response_range().kvs(0).create_revision());
    ended() ? Leave() : Look();
  });
}

// Finds the key before this one, if this one is still there.
void Waiter::Look() {
  pb::RequestOp operation = IfCreated(place_.key(), place_.rev());
  pb::RangeRequest before = LineOf(place_.name(), pb::RangeRequest::DESCEND);
  before.set_max_create_revision(place_.rev() - 1);
  before.set_keys_only(true);
  *operation.mutable_request_txn()->add_success()->mutable_request_range() = before;
  Execute(std::move(operation), shared_from_this(), [this](pb::ResponseOp* op, int64_t revision) {
    if (ended()) return;
    if (!op->response_txn().succeeded()) return End(LeaseNotFound());
    const auto& kvs = op->response_txn().responses(0).response_range().kvs();
    if (kvs.empty()) return OnFirst(place_, revision);
    auto look_again = [this](const auto&...) {
      api().hub().Remove(watch_);
      Look();
    };
    watch_ = api().hub().Add({.key = kvs[0].key(),
                              .from = revision + 1,
                              .on_events = look_again,
                              .on_compacted = look_again,
                              .on_replaced = look_again},
                             revision);
  });
}

// A client that gives up leaves the line. One that asks again, at another store, keeps its place.
void Waiter::OnEnd(const absl::Status& status) {
  api().hub().Remove(watch_);
  gave_up_ = absl::IsCancelled(status);
  if (place_.rev() != 0) Leave();
}

void Waiter::Leave() {
  if (gave_up_) Execute(Leaving(place_), shared_from_this(), [](auto...) {});
}

}  // namespace kvd::etcd
