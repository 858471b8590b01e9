// Passes the requests on locks, queues and collections to the store that should execute them.
#pragma once

#include <memory>

#include "server/recipes/recipe_service.h"
#include "server/request/dispatch/request_waiting.h"

namespace kvd::service {

class RecipePath {
 public:
  RecipePath(RequestRouting* routing, RequestWaiting* waiting, served::Context context)
      : routing_(*routing),
        waiting_(*waiting),
        service_(std::make_unique<served::RecipeService>(std::move(context))) {}

  // Null after Stop.
  served::RecipeService* service() const { return service_.get(); }

  // Executes the request here if the leader of its name may run an earlier release. Returns whether
  // it did.
  bool ExecuteBeforeUpgrade(const RequestPtr& request, const Route& route);
  // Requires: the route has a replica on this loop.
  void ExecuteAtLeader(const RequestPtr& request, const Route& route);
  // Fails the requests in progress.
  void Stop() { service_.reset(); }

 private:
  void Execute(const RequestPtr& request, const Route& route);

  RequestRouting& routing_;
  RequestWaiting& waiting_;
  std::unique_ptr<served::RecipeService> service_;
};

}  // namespace kvd::service
