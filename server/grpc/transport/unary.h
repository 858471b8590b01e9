// One asynchronous unary call on the loop's queue. It passes the gate, waits for its connection's
// turn, hands the request to a function, and answers once. It owns itself.
#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/async_unary_call.h>

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/grpc/auth/gate.h"
#include "server/grpc/transport/answer_budget.h"
#include "server/request/protocol/request_cost.h"

namespace kvd::service {

grpc::Status ToGrpc(const absl::Status& status);

// Whose calls a method takes.
enum class Caller {
  kClient,  // its calls wait for the turn of their connection, and for room
  kStore,   // its calls run at once: reports to the controller must not wait for clients
};

// The state that all calls of one method share.
struct UnaryMethod {
  const bool* stopped;
  Gate* gate;                            // null: anybody may call
  std::shared_ptr<AnswerBudget> budget;  // null: its answers are small
  Caller caller;
  size_t accepted = 0;   // calls that are not over
  size_t not_asked = 0;  // accepts that were put off because `accepted` was at its limit
};

// The part of a call that does not depend on its message types, so that it is compiled only once.
class UnaryCall : public CqTag {
 public:
  // Calls of one method that are accepted at a time; further ones wait in gRPC, in order.
  static constexpr size_t kAcceptedMax = 16'384;

  ~UnaryCall() override;
  void Proceed(bool ok) final;

 protected:
  explicit UnaryCall(std::shared_ptr<UnaryMethod> method);

  // Ends the call's turn. Returns true if the caller must now send `response`; otherwise the call
  // has been answered with an error. `response` may be null unless `status` is OK.
  bool Conclude(absl::Status status, const Gate::Message* response);

  const std::shared_ptr<UnaryMethod> method_;
  grpc::ServerContext context_;
  Peer peer_;

 private:
  // Makes another call of the same method, which waits for the next client.
  virtual void AcceptNext() = 0;
  virtual Gate::Message* request() = 0;
  virtual RequestCost Cost() const = 0;
  // Hands the request to the method's function, whose answer leads to Conclude.
  virtual void Execute() = 0;
  virtual void Fail(const grpc::Status& status) = 0;

  void Enqueue();
  void Handle();
  void Stop();
  void End();
  absl::Status TakeBudget(size_t bytes);
  void NoteSize(size_t bytes);

  RequestQueue* queue_ = nullptr;  // null: the call takes no turn
  RequestQueue::ConnectionPtr connection_;
  RequestCost cost_;
  bool taken_ = false;  // a client has made this call
  size_t counted_ = 0;  // bytes taken from the budget
};

// A call of one method; Serve describes `Accept` and `Handler`.
template <class Request, class Response, class Accept, class Handler>
class TypedCall final : public UnaryCall {
 public:
  struct Method : UnaryMethod {
    Accept accept;
    Handler handle;
  };

  explicit TypedCall(std::shared_ptr<UnaryMethod> method)
      : UnaryCall(std::move(method)), responder_(&context_) {
    functions().accept(&context_, &request_, &responder_, this);
  }

 private:
  using Answer = std::function<void(const absl::Status&, Response*)>;

  Method& functions() { return static_cast<Method&>(*method_); }
  void AcceptNext() override { new TypedCall(method_); }
  Gate::Message* request() override { return &request_; }
  RequestCost Cost() const override { return CostOf(request_); }
  void Fail(const grpc::Status& status) override { responder_.FinishWithError(status, this); }

  void Execute() override {
    Answer answer = [this](const absl::Status& status, Response* response) {
      if (Conclude(status, response)) responder_.Finish(*response, grpc::Status::OK, this);
    };
    if constexpr (std::is_invocable_v<Handler, const Peer&, Request*, Answer>) {
      functions().handle(peer_, &request_, std::move(answer));
    } else {
      functions().handle(&request_, std::move(answer));
    }
  }

  Request request_;
  grpc::ServerAsyncResponseWriter<Response> responder_;
};

// Accepts calls of one method from now on, `ahead` of them at a time. `accept` asks gRPC for one
// call, given its context, request, responder and tag. `handle` takes the request and the function
// that answers, and may take the peer before them. Large answers take from `budget`: give one only
// for methods that change nothing, since without room the answer is an error.
template <class Request, class Response, class Accept, class Handler>
void Serve(int ahead, const bool* stopped, Gate* gate, Accept accept, Handler handle,
           const std::shared_ptr<AnswerBudget>& budget = nullptr, Caller caller = Caller::kClient) {
  using Call = TypedCall<Request, Response, Accept, Handler>;
  using Method = typename Call::Method;
  std::shared_ptr<UnaryMethod> method = std::make_shared<Method>(
      Method{{stopped, gate, budget, caller}, std::move(accept), std::move(handle)});
  for (int i = 0; i < ahead; ++i) new Call(method);
}

}  // namespace kvd::service
