#include "server/etcd/api/lease_access.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "proto/foundation/base/budget.h"

namespace kvd::etcd {
namespace {

// Reads the leases in rounds, and stops after the first round that has an error.
struct LeaseCheck : std::enable_shared_from_this<LeaseCheck> {
  void StartRound() {
    size_t end = std::min(ids.size(), next + Budget<size_t>(32, 2));
    in_flight = end - next;
    for (size_t i = std::exchange(next, end); i < end; ++i) {
      wire::EtcdQuery query;
      query.mutable_time_to_live()->set_id(ids[i]);
      query.mutable_time_to_live()->set_keys(true);
      exchange->api().client().Read(
          std::move(query), Freshness::kLinearizable,
          [self = shared_from_this()](const auto& answer) { self->OnLease(answer); });
    }
  }

  void OnLease(const absl::StatusOr<wire::EtcdAnswer>& answer) {
    status.Update(answer.status());
    if (status.ok()) status = CheckListedKeys(answer->lease(), right, request, exchange.get());
    if (--in_flight > 0) return;
    if (!status.ok() || next == ids.size()) return done(status);
    if (exchange->ended()) return done(absl::CancelledError("the call has ended"));
    // A read may call back immediately: without a new task, the stack would grow with each round.
    exchange->api().client().loop()->Post([self = shared_from_this()] { self->StartRound(); });
  }

  std::vector<int64_t> ids;
  acl::Right right = acl::Right::kWrite;
  const google::protobuf::Descriptor* request = nullptr;
  ExchangePtr exchange;
  std::function<void(const absl::Status&)> done;
  size_t next = 0;  // index of the first lease that has not been requested
  size_t in_flight = 0;
  absl::Status status;
};

}  // namespace

absl::Status CheckListedKeys(const pb::LeaseTimeToLiveResponse& lease, acl::Right right,
                             const google::protobuf::Descriptor* request, Exchange* exchange) {
  Needed needed(exchange->api().view().prefix, request);
  for (const std::string& key : lease.keys()) needed.Add(right, key);
  return exchange->Readmit(needed);
}

void CheckLeases(std::vector<int64_t> ids, acl::Right right,
                 const google::protobuf::Descriptor* request, const ExchangePtr& exchange,
                 std::function<void(const absl::Status&)> done) {
  if (ids.empty() || MayUseAllKeys(exchange->caller().peer, exchange->api().view().prefix, right))
    return done(absl::OkStatus());
  auto check = std::make_shared<LeaseCheck>();
  check->ids = std::move(ids);
  check->right = right;
  check->request = request;
  check->exchange = exchange;
  check->done = std::move(done);
  check->StartRound();
}

void RequireLeases(std::vector<int64_t> ids, acl::Right right, const ExchangePtr& exchange,
                   std::function<void()> then) {
  CheckLeases(std::move(ids), right, exchange->request<Message>().GetDescriptor(), exchange,
              [exchange, then = std::move(then)](const absl::Status& allowed) {
                allowed.ok() ? then() : exchange->End(allowed);
              });
}

}  // namespace kvd::etcd
