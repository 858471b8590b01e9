#include "server/grpc/transport/unary.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"

namespace kvd::service {

grpc::Status ToGrpc(const absl::Status& status) {
  if (status.ok()) return grpc::Status::OK;
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()), std::string(status.message()),
                      SerializeStatus(status));
}

// The state that all calls of one method share.
struct UnaryMethod : UnaryOptions {
  UnaryAccept accept;
  UnaryHandler handler;
  size_t accepted = 0;   // calls that are not over
  size_t not_asked = 0;  // accepts that were put off because `accepted` was at its limit
};

// One call. It passes the gate, waits for its connection's turn, hands the request to the handler,
// and answers once. It owns itself.
class UnaryCall final : public CqTag {
 public:
  explicit UnaryCall(std::shared_ptr<UnaryMethod> method) : method_(std::move(method)) {
    method_->accept(&context_, &bytes_, &writer_, this);
  }
  ~UnaryCall() override;

  void Proceed(bool ok) override;
  // Ends the call's turn, and responds.
  void Conclude(absl::Status status, const Gate::Message* response);

 private:
  using Codec = grpc::SerializationTraits<Gate::Message>;
  // Calls of one method that are accepted at a time; further ones wait in gRPC, in order.
  static constexpr size_t kAcceptedMax = 16'384;

  // Makes another call of the same method, which waits for the next client.
  void AcceptNext() { new UnaryCall(method_); }
  void Enqueue();
  void Handle();
  void Fail(const grpc::Status& status) { writer_.FinishWithError(status, this); }
  void Stop();
  void End();
  absl::Status TakeBudget(size_t bytes);
  void NoteSize(size_t bytes);

  const std::shared_ptr<UnaryMethod> method_;
  grpc::ServerContext context_;
  Peer peer_;
  RequestQueue* queue_ = nullptr;  // null: the call takes no turn
  RequestQueue::ConnectionPtr connection_;
  RequestCost cost_;
  bool taken_ = false;  // a client has made this call
  size_t counted_ = 0;  // bytes taken from the budget
  grpc::ByteBuffer bytes_;
  std::unique_ptr<Gate::Message> request_;
  UnaryWriter writer_{&context_};
};

void ServeUnary(UnaryAccept accept, UnaryHandler handler, const UnaryOptions& options) {
  auto method =
      std::make_shared<UnaryMethod>(UnaryMethod{options, std::move(accept), std::move(handler)});
  for (int i = 0; i < options.ahead; ++i) new UnaryCall(method);
}

void Responder::operator()(const absl::Status& status, const Gate::Message* response) const {
  call->Conclude(status, response);
}

UnaryCall::~UnaryCall() {
  if (counted_ > 0) method_->budget->Return(counted_);
}

void UnaryCall::Proceed(bool ok) {
  if (taken_ || !ok) return End();
  taken_ = true;
  if (*method_->stopped) return Stop();
  // Accept the next call before this one has its turn: gRPC hands calls out in the order in which
  // they came, whatever their connections.
  if (++method_->accepted < kAcceptedMax) {
    AcceptNext();
  } else {
    ++method_->not_asked;
  }
  request_.reset(method_->handler.request_type->New());
  if (!Codec::Deserialize(&bytes_, request_.get()).ok())
    return Fail({grpc::StatusCode::INTERNAL, "Unable to parse request"});
  if (method_->gate == nullptr) return Enqueue();
  peer_ = method_->gate->Identify(context_);
  method_->gate->Admit(&peer_, request_.get(), [this](const absl::Status& allowed) {
    allowed.ok() ? Enqueue() : Fail(ToGrpc(allowed));
  });
}

void UnaryCall::Enqueue() {
  if (method_->immediate) return Handle();
  queue_ = CqLoop::Current()->requests();
  std::string address = context_.peer();
  connection_ = queue_->Of(address);
  if (method_->gate == nullptr) peer_.address = std::move(address);
  queue_->Add(connection_, [this] { Handle(); });
}

void UnaryCall::Handle() {
  if (*method_->stopped) return Stop();
  if (queue_ != nullptr) {
    cost_ = method_->handler.cost(*request_);
    queue_->Begin(connection_.get(), cost_);
  }
  method_->handler.run(peer_, request_.get(), Responder{this});
}

void UnaryCall::Conclude(absl::Status status, const Gate::Message* response) {
  if (queue_ != nullptr) queue_->End(connection_, cost_);
  size_t bytes = status.ok() ? response->ByteSizeLong() : 0;
  if (status.ok() && method_->budget != nullptr) status = TakeBudget(bytes);
  if (!status.ok()) return Fail(ToGrpc(status));
  NoteSize(bytes);
  if (method_->gate != nullptr) method_->gate->CountBytes(peer_, *response);
  grpc::ByteBuffer serialized;
  bool owned = false;
  grpc::Status written = Codec::Serialize(*response, &serialized, &owned);
  written.ok() ? writer_.Finish(serialized, written, this) : Fail(written);
}

void UnaryCall::Stop() { Fail({grpc::StatusCode::UNAVAILABLE, "the store is stopping"}); }

void UnaryCall::End() {
  if (taken_ && method_->accepted > 0) --method_->accepted;
  if (method_->not_asked > 0 && !*method_->stopped) {
    --method_->not_asked;
    AcceptNext();
  }
  delete this;
}

absl::Status UnaryCall::TakeBudget(size_t bytes) {
  if (bytes < AnswerBudget::kCountedBytesMin) return absl::OkStatus();
  absl::Status room = method_->budget->Check(bytes);
  if (!room.ok()) return room;
  method_->budget->Take(bytes);
  counted_ = bytes;
  return absl::OkStatus();
}

// By default a gRPC client refuses a message above 4 MiB, with an error that does not name the
// remedy. The metadata arrives first, and stays readable beside that error.
void UnaryCall::NoteSize(size_t bytes) {
  constexpr size_t kUsualBytesMax = 4 << 20;
  if (bytes <= kUsualBytesMax) return;
  context_.AddInitialMetadata(
      "kvd-answer-bytes",
      absl::StrCat(bytes, "; set grpc.max_receive_message_length to ", kMessageBytesMax));
}

}  // namespace kvd::service
