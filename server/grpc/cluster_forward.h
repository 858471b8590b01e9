// How the Cluster service passes a call on to a group's leader. Private to the service.
#pragma once

#include "proto/types/error.h"
#include "server/grpc/cluster_service.h"

namespace kvd::service {

template <class Request, class Response>
bool ClusterService::Forwarded(GroupId group, Request* request, const Answer<Response>& answer,
                               StubMethod<v1::Cluster::Stub, Request, Response> method) {
  Route route = node_->router().To(group);
  if (route.here != nullptr && route.here->leads()) return false;
  bool elsewhere = route.leader && route.leader != node_->options().store && !route.address.empty();
  if (!elsewhere || request->forwarded()) {
    answer(NotLeadingError(route, node_->options().store), nullptr);
    return true;
  }
  Request passed;
  passed.Swap(request);
  passed.set_forwarded(true);
  auto done = [this, answer, route](absl::StatusOr<Response> response) {
    if (response.ok()) return answer(absl::OkStatus(), &*response);
    ErrorInfo info = InfoOf(response.status());
    // The leader's refused connection must not be mistaken for this store's.
    if (info.reason == ErrorReason::kUnreachable)
      return answer(NotLeaderError(route.group, StoreId(), ""), nullptr);
    if (info.reason == ErrorReason::kNotLeader) node_->router().Note("", false, route, info);
    answer(response.status(), nullptr);
  };
  calls_.Start(route.address, method, passed, std::chrono::seconds(120), done);
  return true;
}

}  // namespace kvd::service
