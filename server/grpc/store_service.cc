#include "server/grpc/store_service.h"

namespace kvd::service {

struct GrpcStoreCaller::State {
  std::unique_ptr<internal::v1::Stores::Stub> stub;
  grpc::ClientContext context;
  internal::v1::StoreRequest request;
  internal::v1::StoreResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<internal::v1::StoreResponse>> reader;
};

void GrpcStoreCaller::Call(const std::string& address, internal::v1::StoreRequest request,
                           Duration timeout, node::StoreDone done) {
  if (stopped_) return done(absl::UnavailableError("the store is stopping"));
  if (network_->WouldWait(address)) {
    loop_->Post([address, done = std::move(done)]() mutable {
      done(absl::UnavailableError("the store at " + address + " cannot be reached"));
    });
    return;
  }
  auto state = std::make_shared<State>();
  state->stub = internal::v1::Stores::NewStub(network_->ChannelTo(address));
  state->request.Swap(&request);
  state->context.set_deadline(std::chrono::steady_clock::now() + timeout);
  calls_.insert(&state->context);
  state->reader = state->stub->AsyncCall(&state->context, state->request, loop_->queue());
  state->reader->Finish(&state->response, &state->status,
                        CqOnce::Make([this, state, done = std::move(done)](bool) {
                          calls_.erase(&state->context);
                          if (!state->status.ok()) return done(client::FromGrpc(state->status));
                          done(std::move(state->response));
                        }));
}

void GrpcStoreCaller::Stop() {
  stopped_ = true;
  for (grpc::ClientContext* context : calls_) context->TryCancel();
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
