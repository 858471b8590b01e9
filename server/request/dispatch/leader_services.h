// The requests that a group's leader serves from its memory: watches and leases.
#pragma once

#include <memory>

#include "proto/foundation/base/share.h"
#include "server/request/dispatch/request_waiting.h"

namespace kvd::service {

class LeaderServices {
 public:
  LeaderServices(const DispatchContext* context, RequestRouting* routing, RequestWaiting* waiting);

  // Both require that the route has a replica on this loop.
  void AwaitChanges(const RequestPtr& request, const Route& route);
  void AskOfLeases(const RequestPtr& request, const Route& route);

  void ListHoldings(std::vector<Holding>* out) const;
  void OnChanges(GroupId group);
  void OnShardsChanged();
  // Fails the requests in progress. No other call may follow.
  void Stop();

 private:
  // Executes a request of the keeper of leases, which may name the store's own keys.
  void ExecuteIn(const lease::Office& office, RequestItem item, ItemCallback done);

  const DispatchContext& context_;
  RequestRouting& routing_;
  RequestWaiting& waiting_;
  std::unique_ptr<watch::ChangePolls> watches_;
  std::unique_ptr<lease::LeaseKeeper> leases_;
};

}  // namespace kvd::service
