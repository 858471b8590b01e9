// Unary gRPC calls to other stores. Lives on its loop.
#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/support/async_unary_call.h>

#include <memory>
#include <set>

#include "proto/network/grpc/grpc_network.h"

namespace kvd::service {

// A method of a generated stub, such as &v1::Cluster::Stub::AsyncStatus.
template <class Stub, class Request, class Response>
using StubMethod = std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> (Stub::*)(
    grpc::ClientContext*, const Request&, grpc::CompletionQueue*);

class OutgoingCalls {
 public:
  // Both outlive it.
  OutgoingCalls(CqLoop* loop, client::GrpcNetwork* network) : loop_(loop), network_(network) {}

  // Serializes the request before it returns. Later calls `done` once, on the loop, with an
  // absl::StatusOr<Response>.
  template <class Stub, class Request, class Response, class Done>
  void Start(const std::string& address, StubMethod<Stub, Request, Response> method,
             const Request& request, Duration timeout, Done done) {
    struct Call {
      grpc::ClientContext context;
      Response response;
      grpc::Status status;
    };
    Stub stub(network_->ChannelTo(address));
    auto call = std::make_shared<Call>();
    call->context.set_deadline(std::chrono::steady_clock::now() + timeout);
    in_flight_.insert(&call->context);
    CqTag* finished = CqOnce::Make([this, call, done = std::move(done)](bool) {
      in_flight_.erase(&call->context);
      if (!call->status.ok()) return done(client::FromGrpc(call->status));
      done(std::move(call->response));
    });
    (stub.*method)(&call->context, request, loop_->queue())
        ->Finish(&call->response, &call->status, finished);
  }

  // Makes the calls in flight fail. Their callbacks still run.
  void Cancel() {
    for (grpc::ClientContext* context : in_flight_) context->TryCancel();
  }

 private:
  CqLoop* const loop_;
  client::GrpcNetwork* const network_;
  std::set<grpc::ClientContext*> in_flight_;
};

}  // namespace kvd::service
