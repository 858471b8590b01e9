// A call with one request and one response.
#include <grpcpp/support/async_unary_call.h>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/etcd/grpc/grpc_call.h"
#include "server/grpc/transport/unary.h"

namespace kvd::etcd {
namespace {

class GrpcUnary : public CqTag, public Reply {
 public:
  explicit GrpcUnary(const GrpcMethod& method) : method_(method), responder_(&context_) {}

  void Accept(std::shared_ptr<GrpcUnary> self) {
    self_ = std::move(self);
    grpc::ServerCompletionQueue* queue = method_.lane->queue;
    method_.table->RequestAsyncUnary(method_.number, &context_, &bytes_, &responder_, queue, queue,
                                     static_cast<CqTag*>(this));
  }

  void Proceed(bool ok) override {
    if (!ok || loop_ != nullptr) return self_.reset();
    if (!method_.lane->router->stopped()) AcceptUnary(method_);
    loop_ = CqLoop::Current();
    if (loop_ == nullptr) return self_.reset();
    began_ = loop_->Now();
    Caller caller = CallerOf(method_, context_);
    peer_ = caller.peer.address;
    MessagePtr request = Parse(method_, &bytes_);
    if (request == nullptr) return Finish(MalformedRequest());
    method_.lane->router->Begin(method_.method, std::move(caller), self_)
        ->Receive(std::move(request));
  }

  void Send(const Message& response) override {
    if (parts_.empty()) {
      bytes_ = Serialize(response);
    } else {
      SendPart(response);
      bytes_ = grpc::ByteBuffer(parts_.data(), parts_.size());
      parts_.clear();
    }
    ticket->HoldResponse(bytes_.Length());
  }

  // Protocol Buffers reads concatenated messages as their merge.
  bool takes_parts() const override { return true; }
  void SendPart(const Message& part) override {
    std::vector<grpc::Slice> slices;
    KVD_CHECK(Serialize(part).Dump(&slices).ok());
    parts_.insert(parts_.end(), slices.begin(), slices.end());
  }

  void Finish(const absl::Status& status) override {
    if (method_.method->service()->name() == "KV") {
      Duration queued = ticket != nullptr ? ticket->waits().queue : Duration::zero();
      method_.lane->observe(method_.method->name() == "Range", static_cast<int>(status.code()),
                            loop_->Now() - began_ - queued);
    }
    method_.responses->Add(peer_, [this, status] { Respond(status); });
    // A loop that has stopped runs no more tasks.
    if (method_.lane->router->stopped()) method_.responses->Flush();
  }

  size_t unsent_bytes() const override { return 0; }
  Duration TimeLeft() const override { return service::TimeLeft(context_); }

 private:
  void Respond(const absl::Status& status) {
    CqTag* tag = this;
    status.ok() ? responder_.Finish(bytes_, grpc::Status::OK, tag)
                : responder_.FinishWithError(ToGrpcStatus(status), tag);
    bytes_.Clear();
  }

  const GrpcMethod method_;
  std::shared_ptr<GrpcUnary> self_;
  grpc::ServerContext context_;
  grpc::ByteBuffer bytes_;  // of the request, then of the response
  std::vector<grpc::Slice> parts_;
  grpc::ServerAsyncResponseWriter<grpc::ByteBuffer> responder_;
  CqLoop* loop_ = nullptr;
  std::string peer_;
  MonotonicTime began_;
};

}  // namespace

void AcceptUnary(const GrpcMethod& method) {
  auto call = std::make_shared<GrpcUnary>(method);
  call->Accept(call);
}

}  // namespace kvd::etcd
