// How the Cluster service calls the one of another store, and passes a call on to a group's leader.
// Private to the service.
#pragma once

#include "proto/types/error.h"
#include "server/grpc/cluster_service.h"

namespace kvd::service {

template <class Response, class Begin>
void ClusterService::Ask(const std::string& address, std::chrono::milliseconds timeout, Begin begin,
                         Answer<Response> done) {
  struct State {
    std::unique_ptr<v1::Cluster::Stub> stub;
    grpc::ClientContext context;
    Response response;
    grpc::Status status;
    std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> reader;
  };
  auto state = std::make_shared<State>();
  state->stub = v1::Cluster::NewStub(network_->ChannelTo(address));
  state->context.set_deadline(std::chrono::steady_clock::now() + timeout);
  forwarded_.insert(&state->context);
  state->reader = begin(state->stub.get(), &state->context, loop_->queue());
  state->reader->Finish(&state->response, &state->status,
                        CqOnce::Make([this, state, done = std::move(done)](bool) {
                          forwarded_.erase(&state->context);
                          done(client::FromGrpc(state->status), &state->response);
                        }));
}

template <class Request, class Response, class Call>
bool ClusterService::Forwarded(GroupId group, Request* request, const Answer<Response>& answer,
                               Call call) {
  Route route = node_->router().To(group);
  if (route.here != nullptr && route.here->leads()) return false;
  bool elsewhere = route.leader && route.leader != node_->options().store && !route.address.empty();
  if (!elsewhere || request->forwarded()) {
    answer(NotLeadingError(route, node_->options().store), nullptr);
    return true;
  }
  auto passed = std::make_shared<Request>();
  passed->Swap(request);
  passed->set_forwarded(true);
  Ask<Response>(
      route.address, std::chrono::seconds(120),
      [call, passed](auto* stub, auto* context, auto* queue) {
        return call(stub, context, *passed, queue);
      },
      [this, answer, route](const absl::Status& status, Response* response) {
        // The leader's refused connection must not be mistaken for this store's.
        if (ReasonOf(status) == ErrorReason::kUnreachable)
          return answer(NotLeaderError(route.group, StoreId(), ""), nullptr);
        ErrorInfo info = InfoOf(status);
        if (info.reason == ErrorReason::kNotLeader) node_->router().Note("", false, route, info);
        answer(status, response);
      });
  return true;
}

}  // namespace kvd::service
