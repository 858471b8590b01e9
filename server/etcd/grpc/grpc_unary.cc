// A call with one request and one response. It waits for its turn like kvd's own calls.
#include <grpcpp/support/async_unary_call.h>

#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/etcd/grpc/grpc_call.h"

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
    if (!ok || connection_ != nullptr) return self_.reset();
    if (!method_.lane->router->stopped()) AcceptUnary(method_);
    loop_ = CqLoop::Current();
    if (loop_ == nullptr) return self_.reset();
    peer_ = context_.peer();
    caller_ = CallerOf(method_, context_);
    connection_ = loop_->requests()->Of(QueueName());
    loop_->requests()->Add(connection_, [this] { Begin(); });
  }

  void Send(const Message& response) override { bytes_ = Serialize(response); }

  void Finish(const absl::Status& status) override {
    loop_->requests()->End(connection_, cost_);
    if (method_.method->service()->name() == "KV") {
      method_.lane->observe(method_.method->name() == "Range", static_cast<int>(status.code()),
                            loop_->Now() - began_);
    }
    method_.responses->Add(peer_, [this, status] { Respond(status); });
    // A loop that has stopped runs no more tasks.
    if (method_.lane->router->stopped()) method_.responses->Flush();
  }

  size_t unsent_bytes() const override { return 0; }

 private:
  // Keyspaces take turns, so that more connections do not give one a larger share.
  std::string QueueName() {
    KeyspaceRouter& router = *method_.lane->router;
    if (!router.has_named_keyspaces()) return peer_;
    absl::StatusOr<ViewPtr> view = router.Select(&caller_);
    return view.ok() ? (*view)->prefix : peer_;
  }

  void Respond(const absl::Status& status) {
    CqTag* tag = this;
    status.ok() ? responder_.Finish(bytes_, grpc::Status::OK, tag)
                : responder_.FinishWithError(ToGrpcStatus(status), tag);
    bytes_.Clear();
  }

  void Begin() {
    began_ = loop_->Now();
    cost_.bytes = bytes_.Length();
    loop_->requests()->Begin(connection_.get(), cost_);
    MessagePtr request = Parse(method_, &bytes_);
    if (request == nullptr) return Finish(MalformedRequest());
    method_.lane->router->Begin(method_.method, std::move(caller_), self_)
        ->Receive(std::move(request));
  }

  const GrpcMethod method_;
  std::shared_ptr<GrpcUnary> self_;
  grpc::ServerContext context_;
  grpc::ByteBuffer bytes_;  // of the request, then of the response
  grpc::ServerAsyncResponseWriter<grpc::ByteBuffer> responder_;
  CqLoop* loop_ = nullptr;
  std::string peer_;
  Caller caller_;
  RequestQueue::ConnectionPtr connection_;
  RequestCost cost_;
  MonotonicTime began_;
};

}  // namespace

void AcceptUnary(const GrpcMethod& method) {
  auto call = std::make_shared<GrpcUnary>(method);
  call->Accept(call);
}

}  // namespace kvd::etcd
