#include "server/request/dispatch/request_routing.h"

#include <utility>

#include "proto/foundation/encoding/bytes.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {

Route RequestRouting::RouteOf(const Request& request) {
  return RouteMeant(request.meant, request.key, request.reverse);
}

Route RequestRouting::RouteMeant(GroupId meant, std::string_view key, bool reverse) {
  if (meant) {
    Route route = context_.router->To(meant);
    if (route.here != nullptr || route.beside) return route;
  }
  return reverse ? context_.router->FindBefore(key) : context_.router->Find(key);
}

absl::Status RequestRouting::WithNewOwner(const absl::Status& refusal, const Request& request,
                                          const Route& route) {
  if (ReasonOf(refusal) != ErrorReason::kShardMoved) return refusal;
  ErrorInfo now = context_.router->WhoHas(request.key, request.reverse, route.group);
  return now.group ? ShardMovedError(FromAbsl(refusal.message()), now) : refusal;
}

void RequestRouting::FillHeader(v1::ResponseHeader* header, const Route& route,
                                Timestamp token) const {
  header->set_cluster_id(context_.identity.cluster.value());
  header->set_store_id(context_.identity.store.value());
  header->set_group_id(route.group.value());
  header->set_token(token.value());
  header->set_leader_address(route.told_address());
}

void RequestRouting::Respond(const RequestPtr& request, const Route& route, Timestamp token,
                             ResponseItem response) const {
  response.set_id(request->item.id());
  FillHeader(MutableHeaderOf(&response), route, token);
  request->done(std::move(response));
}

void RequestRouting::Refuse(const RequestItem& item, const Route& route, const absl::Status& status,
                            const ItemCallback& done) {
  absl::Status told = status;
  // The group's own error does not contain the leader's address.
  if (ReasonOf(status) == ErrorReason::kNotLeader)
    told = NotLeadingError(route, context_.identity.store);
  // A replica that is too stale refuses a bounded-stale read, and the client asks another one.
  if (route.group && HeaderOf(item) != nullptr &&
      ReadOptionsOf(item).consistency() != v1::ReadOptions::BOUNDED_STALE)
    refusals_.Note(context_.loop->Now(), route.group, RoutingKey(item), told);
  done(ErrorItem(told, item.id()));
}

}  // namespace kvd::service
