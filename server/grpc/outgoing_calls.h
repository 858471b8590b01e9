// Unary gRPC calls to other stores. Lives on its loop.
#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/support/async_unary_call.h>

#include <memory>
#include <set>

#include "proto/foundation/base/limits.h"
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
  // absl::StatusOr<Response>. During a large transfer to or from the store, `timeout` counts from
  // its last sign of life: see transfer_probe.h.
  template <class Stub, class Request, class Response, class Done>
  void Start(const std::string& address, StubMethod<Stub, Request, Response> method,
             const Request& request, Duration timeout, Done done) {
    auto call = std::make_shared<Call>(loop_, network_->ProbeOf(address), timeout);
    auto response = std::make_shared<Response>();
    in_flight_.insert(&call->context);
    const size_t bytes = request.ByteSizeLong();
    if (bytes >= kAnnouncedBytesMin) call->transfer = call->probe->Begin(bytes);
    const auto reader = (Stub(network_->ChannelTo(address, UseFor(bytes))).*method)(
        &call->context, request, loop_->queue());
    // The metadata precedes the response, whose size is unknown.
    reader->ReadInitialMetadata(CqOnce::Make([call](bool ok) {
      if (ok && call->timer != nullptr) call->transfer = call->probe->Begin(kMessageBytesMax);
    }));
    reader->Finish(
        response.get(), &call->status,
        CqOnce::Make([this, call, response, done = std::move(done)](bool) {
          in_flight_.erase(&call->context);
          call->transfer = nullptr;
          const bool expired = std::exchange(call->timer, nullptr) == nullptr;
          if (call->status.ok()) return done(std::move(*response));
          done(client::FromGrpc(
              expired ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded")
                      : call->status));
        }));
  }

  // Makes the calls in flight fail. Their callbacks still run.
  void Cancel() {
    for (grpc::ClientContext* context : in_flight_) context->TryCancel();
  }

 private:
  struct Call {
    Call(CqLoop* loop_in, std::shared_ptr<client::TransferProbe> probe_in, Duration timeout_in)
        : loop(loop_in), probe(std::move(probe_in)), timeout(timeout_in) {
      timer = loop->After(timeout, [this] { Expire(); });
    }
    void Expire() {
      const MonotonicTime now = loop->Now(), end = probe->alive_at() + timeout;
      timer = end > now ? loop->After(end - now, [this] { Expire(); }) : nullptr;
      if (timer == nullptr) context.TryCancel();
    }

    CqLoop* const loop;
    const std::shared_ptr<client::TransferProbe> probe;
    const Duration timeout;
    grpc::ClientContext context;
    grpc::Status status;
    client::TransferProbe::Transfer transfer;
    std::unique_ptr<Timer> timer;  // null once the call has expired or finished
  };

  CqLoop* const loop_;
  client::GrpcNetwork* const network_;
  std::set<grpc::ClientContext*> in_flight_;
};

}  // namespace kvd::service
