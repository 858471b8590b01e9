// One asynchronous unary call on the loop's queue: waits for its connection's turn, hands the
// request to a function, answers once. Owns itself.
#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/async_unary_call.h>

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "proto/limits.h"
#include "raft/runtime/cq_loop.h"
#include "server/gate/gate.h"
#include "server/grpc/answer_budget.h"
#include "server/request/request_cost.h"

namespace kvd::service {

grpc::Status ToGrpc(const absl::Status& status);

// Whose calls a method takes.
enum class Caller {
  kClient,  // its calls wait for the turn of their connection, and for room
  kStore,   // its calls run at once: reports to the controller must not wait for clients
};

template <class Request, class Response>
class UnaryCall : public CqTag {
 public:
  using Responder = grpc::ServerAsyncResponseWriter<Response>;
  using Answer = std::function<void(const absl::Status&, Response*)>;
  struct Method {
    std::function<void(grpc::ServerContext*, Request*, Responder*, void* tag)> accept;
    std::function<void(const Peer&, Request*, Answer)> handle;
    const bool* stopped;
    Gate* gate;                            // null: anybody may call
    std::shared_ptr<AnswerBudget> budget;  // null: its answers are small
    Caller caller = Caller::kClient;
    size_t accepted = 0;   // calls that are not over
    size_t not_asked = 0;  // acceptors that were left out since then
  };
  // Calls of one method at a time that are accepted; further ones wait in gRPC, in order.
  static constexpr size_t kAcceptedMax = 16'384;

  explicit UnaryCall(std::shared_ptr<Method> method)
      : method_(std::move(method)), responder_(&context_) {
    method_->accept(&context_, &request_, &responder_, this);
  }

  ~UnaryCall() override {
    if (counted_ > 0) method_->budget->Return(counted_);
  }

  void Proceed(bool ok) override {
    if (taken_ || !ok) return End();
    taken_ = true;
    if (*method_->stopped) return Stop();
    // Accepted before it is the call's turn: gRPC hands calls out in the order in which they came,
    // whatever their connections.
    if (++method_->accepted < kAcceptedMax) {
      new UnaryCall(method_);
    } else {
      ++method_->not_asked;
    }
    if (method_->gate == nullptr) return Enqueue();
    peer_ = method_->gate->Identify(context_);
    method_->gate->Admit(&peer_, &request_, [this](const absl::Status& allowed) {
      allowed.ok() ? Enqueue() : responder_.FinishWithError(ToGrpc(allowed), this);
    });
  }

 private:
  void Enqueue() {
    if (method_->caller == Caller::kStore) return Handle(nullptr);
    RequestQueue* queue = CqLoop::Current()->requests();
    connection_ = queue->Of(context_.peer());
    queue->Add(connection_, [this, queue] { Handle(queue); });
  }

  void Stop() {
    responder_.FinishWithError({grpc::StatusCode::UNAVAILABLE, "the store is stopping"}, this);
  }

  // A client of gRPC refuses a larger message unless it is told otherwise, and its error says so in
  // gRPC's words alone. The metadata comes first, and stays readable beside that error.
  void NoteSize(size_t bytes) {
    constexpr size_t kUsualBytesMax = 4 << 20;
    if (bytes <= kUsualBytesMax) return;
    context_.AddInitialMetadata(
        "kvd-answer-bytes",
        absl::StrCat(bytes, "; set grpc.max_receive_message_length to ", kMessageBytesMax));
  }

  void Handle(RequestQueue* queue) {
    if (*method_->stopped) return Stop();
    RequestCost cost;
    if (queue != nullptr) {
      cost = CostOf(request_);
      queue->Begin(connection_.get(), cost);
    }
    method_->handle(peer_, &request_, [this, queue, cost](absl::Status status, Response* response) {
      if (queue != nullptr) queue->End(connection_, cost);
      if (status.ok() && method_->budget != nullptr) status = Count(response->ByteSizeLong());
      if (status.ok()) {
        NoteSize(response->ByteSizeLong());
        if (method_->gate != nullptr) method_->gate->CountBytes(peer_, *response);
        responder_.Finish(*response, grpc::Status::OK, this);
      } else {
        responder_.FinishWithError(ToGrpc(status), this);
      }
    });
  }

  void End() {
    if (taken_ && method_->accepted > 0) --method_->accepted;
    if (method_->not_asked > 0 && !*method_->stopped) {
      --method_->not_asked;
      new UnaryCall(method_);
    }
    delete this;
  }

  absl::Status Count(size_t bytes) {
    if (bytes < AnswerBudget::kCountedBytesMin) return absl::OkStatus();
    absl::Status room = method_->budget->Check(bytes);
    if (!room.ok()) return room;
    method_->budget->Take(bytes);
    counted_ = bytes;
    return absl::OkStatus();
  }

  const std::shared_ptr<Method> method_;
  grpc::ServerContext context_;
  Request request_;
  Responder responder_;
  Peer peer_;
  RequestQueue::ConnectionPtr connection_;
  bool taken_ = false;
  size_t counted_ = 0;  // taken from the budget
};

// Accepts calls of one method from now on, `ahead` of them at a time. Large answers take from
// `budget`: give one only for methods that change nothing, since without room the answer is an
// error. `handle` takes the request and the answer, and may take the peer before them.
template <class Request, class Response, class Accept, class Handle>
void Serve(int ahead, const bool* stopped, Gate* gate, Accept accept, Handle handle,
           const std::shared_ptr<AnswerBudget>& budget = nullptr, Caller caller = Caller::kClient) {
  using Call = UnaryCall<Request, Response>;
  auto method = std::make_shared<typename Call::Method>();
  method->accept = std::move(accept);
  if constexpr (std::is_invocable_v<Handle, const Peer&, Request*, typename Call::Answer>) {
    method->handle = std::move(handle);
  } else {
    method->handle = [handle](const Peer&, Request* request, typename Call::Answer answer) {
      handle(request, std::move(answer));
    };
  }
  method->stopped = stopped;
  method->gate = gate;
  method->budget = budget;
  method->caller = caller;
  for (int i = 0; i < ahead; ++i) new Call(method);
}

}  // namespace kvd::service
