#include "server/request/dispatch/recipe_path.h"

#include <utility>

#include "proto/types/cluster_identity.h"

namespace kvd::service {

bool RecipePath::ExecuteBeforeUpgrade(const RequestPtr& request, const Route& route) {
  if (route.here != nullptr) service_->RaiseClusterVersion(route.here->cluster_version());
  if (service_->cluster_version() >= kServedRecipesClusterVersion ||
      HeaderOf(request->item)->forwarded())
    return false;
  // The response names no leader, so the client stays with this store.
  Execute(request, Route());
  return true;
}

void RecipePath::ExecuteAtLeader(const RequestPtr& request, const Route& route) {
  if (!route.here->leads())
    return routing_.Refuse(request, route, NotLeaderError(route.group, StoreId(), ""));
  if (route.here->ready() && route.here->meta().shards.Serving(request->key) == nullptr)
    return waiting_.NotServed(request, route, request->key);
  Execute(request, route);
}

void RecipePath::Execute(const RequestPtr& request, const Route& route) {
  const uint64_t id = request->item.id();
  service_->Execute(std::move(request->item), route.group,
                    [this, request, route, id](ResponseItem response, uint64_t token) {
                      response.set_id(id);
                      if (v1::ResponseHeader* header = MutableHeaderOf(&response))
                        routing_.FillHeader(header, route, Timestamp(token));
                      request->done(std::move(response));
                    });
}

}  // namespace kvd::service
