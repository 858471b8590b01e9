#include "server/request/dispatch/leader_services.h"

#include <utility>

#include "proto/types/own_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {

LeaderServices::LeaderServices(const DispatchContext* context, RequestRouting* routing,
                               RequestWaiting* waiting)
    : context_(*context),
      routing_(*routing),
      waiting_(*waiting),
      watches_(std::make_unique<watch::ChangePolls>(context->loop, context->router,
                                                    context->options.watch)),
      leases_(std::make_unique<lease::LeaseKeeper>(
          context->loop, context->router, std::bind_front(&LeaderServices::ExecuteIn, this),
          context->options.leases)) {}

void LeaderServices::Stop() {
  watches_.reset();
  leases_.reset();
}

void LeaderServices::AwaitChanges(const RequestPtr& request, const Route& route) {
  watches_->Begin(route.group, request->item.changes(),
                  [this, alive = context_.lifetime.Observe(), request, route](auto changes) {
                    if (!changes.ok() && alive.expired())
                      return routing_.Refuse(request, Route(), changes.status());
                    if (ReasonOf(changes.status()) == ErrorReason::kShardMoved) {
                      Route now = routing_.RouteOf(*request);
                      if (now.here != nullptr)
                        return waiting_.NotServed(request, now, request->key);
                    }
                    if (!changes.ok())
                      return routing_.Refuse(request, routing_.RouteOf(*request), changes.status());
                    ResponseItem out;
                    const Timestamp upto(changes->upto());
                    *out.mutable_changes() = *std::move(changes);
                    routing_.Respond(request, route, upto, std::move(out));
                  });
}

void LeaderServices::AskOfLeases(const RequestPtr& request, const Route& route) {
  bool served = route.here->meta().shards.Serving(request->key) != nullptr;
  if (route.here->ready() && !served) return waiting_.NotServed(request, route, request->key);
  if (absl::Status writable = route.here->meta().standby.CheckWritable(); !writable.ok())
    return routing_.Refuse(
        request, route,
        route.here->ready() ? writable : NotLeadingError(route, context_.identity.store));
  leases_->Begin(route.group, request->item.lease(),
                 [this, alive = context_.lifetime.Observe(), request, route](auto told) {
                   if (!told.ok()) {
                     Route now = alive.expired() ? Route() : routing_.RouteOf(*request);
                     return routing_.Refuse(request, now, told.status());
                   }
                   ResponseItem out;
                   *out.mutable_lease() = *std::move(told);
                   routing_.Respond(request, route, Timestamp(), std::move(out));
                 });
}

void LeaderServices::ListHoldings(std::vector<Holding>* out) const { leases_->ListHoldings(out); }

void LeaderServices::OnChanges(GroupId group) {
  watches_->OnChanges(group);
  leases_->Look(group);
}

void LeaderServices::OnShardsChanged() {
  watches_->OnShardsChanged();
  leases_->LookAgain();
}

void LeaderServices::ExecuteIn(const lease::Office& office, RequestItem item, ItemCallback done) {
  RequestPtr request = Request::Make(std::move(item), std::move(done));
  request->office = office;
  // The local map may not know yet that the group has the store's own keys.
  if (IsOwnKey(request->key)) request->meant = office.group;
  context_.dispatch(request);
}

}  // namespace kvd::service
