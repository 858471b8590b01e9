// Requests that need a group's leader: the wait for one, and the watches and leases that it serves
// from its memory.
#include <algorithm>

#include "proto/types/own_keys.h"
#include "server/request/dispatcher.h"

namespace kvd::service {

bool Dispatcher::AwaitLeader(const RequestPtr& request, GroupId group, MonotonicTime until) {
  // Below half of a client's attempt timeout, after which the client reduces its window.
  constexpr Duration kWaitMax = milliseconds(900);
  if (until == kLongAgo || lifetime_.ended()) return false;
  MonotonicTime now = loop_->Now();
  if (request->leader_deadline == kLongAgo) request->leader_deadline = now + kWaitMax;
  until = std::min(until, request->leader_deadline);
  bool waits = now < until &&
               leader_wait_.Add(group, until, request->item.ByteSizeLong(), Redispatch(request));
  if (waits) WaitsOf(request.get()).Begin(RequestWaits::kReplication, now);
  return waits;
}

void Dispatcher::AwaitChanges(const RequestPtr& request, const Route& route) {
  watches_->Begin(route.group, request->item.changes(),
                  [this, alive = lifetime_.Observe(), request, route](auto changes) {
                    if (!changes.ok() && alive.expired())
                      return Refuse(request->item, Route(), changes.status(), request->done);
                    if (InfoOf(changes.status()).kind == ErrorKind::kShardMoved) {
                      Route now = RouteOf(*request);
                      if (now.here != nullptr) return NotServed(request, now, request->key);
                    }
                    if (!changes.ok())
                      return Refuse(request->item, RouteOf(*request), changes.status(),
                                    request->done);
                    ResponseItem out;
                    out.set_id(request->item.id());
                    *out.mutable_changes() = *std::move(changes);
                    FillHeader(MutableHeaderOf(&out), route, Timestamp(out.changes().upto()));
                    request->done(std::move(out));
                  });
}

void Dispatcher::AskOfLeases(const RequestPtr& request, const Route& route) {
  bool served = route.here->meta().shards.Serving(request->key) != nullptr;
  if (route.here->ready() && !served) return NotServed(request, route, request->key);
  if (absl::Status writable = route.here->meta().standby.CheckWritable(); !writable.ok())
    return Refuse(request->item, route,
                  route.here->ready() ? writable : NotLeadingError(route, identity_.store),
                  request->done);
  leases_->Begin(route.group, request->item.lease(),
                 [this, alive = lifetime_.Observe(), request, route](auto told) {
                   if (!told.ok()) {
                     Route now = alive.expired() ? Route() : RouteOf(*request);
                     return Refuse(request->item, now, told.status(), request->done);
                   }
                   ResponseItem out;
                   out.set_id(request->item.id());
                   *out.mutable_lease() = *std::move(told);
                   FillHeader(MutableHeaderOf(&out), route, Timestamp());
                   request->done(std::move(out));
                 });
}

bool Dispatcher::Lasts(const lease::Office& office, const shard::DataGroup& group) {
  if (group.group() != office.group || !group.leads() || group.term() != office.term) return false;
  const shard::ShardDescriptor* shard = group.meta().shards.Serving(OwnKeysStart());
  return shard != nullptr && shard->epoch == office.epoch;
}

void Dispatcher::ExecuteIn(const lease::Office& office, RequestItem item, ItemCallback done) {
  auto request = std::make_shared<Request>();
  request->key = RoutingKey(item);
  request->hops = kHopsMax;
  request->office = office;
  // The map here may not know yet that the group has them.
  if (IsOwnKey(request->key)) request->meant = office.group;
  request->item = std::move(item);
  request->done = std::move(done);
  Dispatch(request);
}

void Dispatcher::OnChanges(GroupId group) {
  watches_->OnChanges(group);
  leases_->Look(group);
}

void Dispatcher::TendTransactions(GroupId group) {
  if (shard::DataGroup* here = router_->To(group).here) transactions_->Tend(here);
}

}  // namespace kvd::service
