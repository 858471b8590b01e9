#include "server/grpc/store_service.h"

namespace kvd::service {

void GrpcStoreCaller::Call(const std::string& address, internal::v1::StoreRequest request,
                           Duration timeout, node::StoreDone done) {
  if (stopped_) return done(absl::UnavailableError("the store is stopping"));
  if (network_->WouldWait(address)) {
    loop_->Post([address, done = std::move(done)]() mutable {
      done(absl::UnavailableError("the store at " + address + " cannot be reached"));
    });
    return;
  }
  calls_.Start(address, &internal::v1::Stores::Stub::AsyncCall, request, timeout, std::move(done));
}

void GrpcStoreCaller::Stop() {
  stopped_ = true;
  calls_.Cancel();
}

void StoreService::Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
  UnaryServer<decltype(service_)> server{
      &service_, queue, {.stopped = &stopped_, .gate = gate, .ahead = 16}};
  KVD_SERVE_STORES(server)
}

void StoreService::Call(internal::v1::StoreRequest* request,
                        Answer<internal::v1::StoreResponse> answer) {
  node_->Handle(std::move(*request),
                [answer = std::move(answer)](absl::StatusOr<internal::v1::StoreResponse> response) {
                  answer(response.status(), response.ok() ? &*response : nullptr);
                });
}

}  // namespace kvd::service
