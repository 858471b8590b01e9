// A call that lasts. It reads no more requests while its client does not take the responses.
#include <grpcpp/support/async_stream.h>

#include <optional>

#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/etcd/grpc/grpc_call.h"
#include "server/grpc/transport/unary.h"

namespace kvd::etcd {
namespace {

class GrpcStream : public Reply, public service::StreamCall<GrpcStream> {
 public:
  explicit GrpcStream(const GrpcMethod& method) : method_(method), stream_(&context_) {}

  void Accept() {
    CqTag* done = Tag([this](bool) { OnDone(); });
    context_.AsyncNotifyWhenDone(done);
    grpc::ServerCompletionQueue* queue = method_.lane->queue;
    method_.table->RequestAsyncBidiStreaming(
        method_.number, &context_, &stream_, queue, queue, Tag([this, done](bool ok) {
          // gRPC never delivers that tag for a call that did not begin.
          if (!ok) return done->Proceed(false);
          if (!method_.lane->router->stopped()) AcceptStream(method_);
          call_ = method_.lane->router->Begin(method_.method, CallerOf(method_, context_),
                                              shared_from_this());
          Read();
        }));
  }

  void Send(const Message& response) override {
    if (gone_) return;
    size_t bytes = unsent_.emplace_back(Serialize(response)).Length();
    ticket->connection().usage.sent_bytes += bytes;
    ticket->AddUnsent(bytes + kMessageBytes);
    unsent_bytes_ += bytes + kMessageBytes;
    if (!writing_) Write();
  }

  void Finish(const absl::Status& status) override {
    status_ = status;
    // A client would reopen the stream on the same connection, where gRPC's shutdown ends it with
    // CANCELLED, which etcd's clients do not retry. Closing the connection gives UNAVAILABLE.
    if (method_.lane->router->stopped()) gone_ = true;
    if (!writing_) Write();
  }

  size_t unsent_bytes() const override { return unsent_bytes_; }

 private:
  static constexpr size_t kMessageBytes = 64;  // of memory, beside its own
  static constexpr size_t kUnsentBytesMax = 8 << 20;

  // Reads ahead of the requests that wait for their turn.
  void Read() {
    constexpr size_t kWaitingBytesMax = 8 << 10;
    paused_ = unsent_bytes_ > kUnsentBytesMax || waiting_bytes_ > kWaitingBytesMax;
    if (paused_ || gone_ || status_) return;
    stream_.Read(&request_, Tag([this](bool ok) {
      size_t bytes = ok ? request_.Length() : 0;
      if (ok) ticket->connection().usage.Add({.requests = 1, .received_bytes = bytes});
      waiting_bytes_ += bytes + kMessageBytes;
      ticket->Continue([self = shared_from_this(), ok, bytes,
                        request = ok ? Parse(method_, &request_) : nullptr]() mutable {
        self->waiting_bytes_ -= bytes + kMessageBytes;
        self->OnRequest(ok, std::move(request));
      });
      if (ok && method_.method->client_streaming()) Read();
    }));
  }

  // `request` is null if it is malformed, or if there is none.
  void OnRequest(bool ok, MessagePtr request) {
    std::shared_ptr<Call> call = call_;
    if (call == nullptr || status_) return;
    bool streams = method_.method->client_streaming();
    if (!ok && streams) return call->EndOfRequests();
    if (request == nullptr) return static_cast<Exchange&>(*call).End(MalformedRequest());
    call->Receive(std::move(request));
    if (paused_) Read();
  }

  void Write() {
    if (gone_) return;
    if (unsent_.empty()) {
      if (!status_) return;
      gone_ = true;
      return stream_.Finish(ToGrpcStatus(*status_), Tag([](bool) {}));
    }
    writing_ = true;
    grpc::WriteOptions options;
    // Responses that wait together leave in one system call.
    if (unsent_.size() > 1) options.set_buffer_hint();
    stream_.Write(unsent_.front(), options, Tag([this](bool ok) { OnWritten(ok); }));
  }

  void OnWritten(bool ok) {
    writing_ = false;
    if (!ok) return OnDone();
    unsent_bytes_ -= unsent_.front().Length() + kMessageBytes;
    ticket->ReturnUnsent(unsent_.front().Length() + kMessageBytes);
    unsent_.pop_front();
    Write();
    if (!unsent_.empty()) return;
    if (paused_) Read();
    if (std::shared_ptr<Call> call = call_; call != nullptr && !status_) call->OnDrained();
  }

  void OnDone() {
    gone_ = true;
    std::shared_ptr<Call> call = std::move(call_);
    if (call != nullptr) call->Cancel();
  }

  const GrpcMethod method_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<grpc::ByteBuffer, grpc::ByteBuffer> stream_;
  std::shared_ptr<Call> call_;
  grpc::ByteBuffer request_;
  std::deque<grpc::ByteBuffer> unsent_;
  size_t unsent_bytes_ = 0;
  size_t waiting_bytes_ = 0;  // of requests
  std::optional<absl::Status> status_;
  bool writing_ = false;
  bool paused_ = false;  // reading
  bool gone_ = false;    // no further operation may begin
};

}  // namespace

void AcceptStream(const GrpcMethod& method) { std::make_shared<GrpcStream>(method)->Accept(); }

}  // namespace kvd::etcd
