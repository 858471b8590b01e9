#include "server/grpc/transport/unary.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include "absl/strings/str_cat.h"
#include "kvd/v1/access.pb.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "server/admission/ticket.h"
#include "server/auth/peer_owner.h"
#include "server/grpc/auth/relayed_peer.h"
#include "server/grpc/transport/loop_requests.h"
#include "server/request/caller_waits.h"

namespace kvd::service {

grpc::Status ToGrpc(const absl::Status& status) {
  if (status.ok()) return grpc::Status::OK;
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()), std::string(status.message()),
                      SerializeStatus(status));
}

Duration TimeLeft(const grpc::ServerContext& context) {
  return context.deadline() - std::chrono::system_clock::now();
}

void NoteGone(Peer* peer) {
  if (!std::exchange(peer->gone, true) && peer->waits != nullptr) peer->waits->Withdraw();
}

// The state that all calls of one method share.
struct UnaryMethod : UnaryOptions {
  UnaryAccept accept;
  UnaryHandler handler;
};

// One call. It waits for admission, passes the gate, hands the request to the handler, and responds
// once. It owns itself.
class UnaryCall final : public CqTag {
 public:
  explicit UnaryCall(std::shared_ptr<UnaryMethod> method) : method_(std::move(method)) {
    if (method_->waits) context_.AsyncNotifyWhenDone(&end_);
    method_->accept(&context_, &bytes_, &writer_, this);
  }

  void Proceed(bool ok) override;
  void Conclude(const absl::Status& status, const Gate::Message* response);

 private:
  using Codec = grpc::SerializationTraits<Gate::Message>;
  using Encoding = admission::Ticket::Encoding;

  // gRPC delivers this tag when a call that has begun is finished or cancelled.
  struct End final : CqTag {
    explicit End(UnaryCall* of) : call(of) {}
    void Proceed(bool) override { call->OnEnd(); }
    UnaryCall* const call;
  };

  void OnEnd();
  void Enqueue();
  // Checks the deadline, and the permissions unless the handler has run before.
  void Begin();
  void Handle();
  // Returns false if the handler will run again, with memory for the response.
  bool HoldResponse(size_t bytes, Encoding encoding);
  void Fail(const grpc::Status& status);
  void Stop() { Fail({grpc::StatusCode::UNAVAILABLE, "the store is stopping"}); }
  void NoteSize(size_t bytes, bool large_for_http);

  const std::shared_ptr<UnaryMethod> method_;
  grpc::ServerContext context_;
  Peer peer_;
  std::optional<admission::Ticket> ticket_;  // none for an immediate method
  bool taken_ = false;                       // a client has made this call
  bool reads_values_ = false;
  bool repeated_ = false;
  End end_{this};
  bool ended_ = false;
  bool finished_ = false;  // the response is sent, but `end_` has yet to arrive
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

void UnaryCall::Proceed(bool ok) {
  finished_ = taken_ && method_->waits && !ended_;
  if (finished_) return;
  if (taken_ || !ok) return delete this;
  taken_ = true;
  if (*method_->stopped) return Stop();
  // Accept the next call before this one has its turn: gRPC hands calls out in the order in which
  // they came, whatever their connections.
  new UnaryCall(method_);
  request_.reset(method_->handler.request_type->New());
  if (!Codec::Deserialize(&bytes_, request_.get()).ok())
    return Fail({grpc::StatusCode::INTERNAL, "Unable to parse request"});
  peer_ = PeerOf(method_->gate, context_);
  peer_.gone = ended_;
  method_->immediate ? Begin() : Enqueue();
}

void UnaryCall::OnEnd() {
  if (finished_) return delete this;
  ended_ = true;
  if (context_.IsCancelled()) NoteGone(&peer_);
}

void UnaryCall::Enqueue() {
  admission::Ticket& ticket =
      ticket_.emplace(ConnectionOf(LoopRequests::Of(CqLoop::Current()), peer_));
  peer_.ticket = &ticket;
  admission::Cost cost = method_->handler.cost(*request_);
  reads_values_ = cost.reads_values;
  absl::Status opened =
      ticket.OpenCall(cost, request_->GetDescriptor() == v1::LoginRequest::descriptor());
  if (opened.ok()) return ticket.Admit(cost, [this] { Begin(); });
  // A delayed refusal would keep a surplus connection in memory.
  if (!ticket.connection().refusal.ok()) return Fail(ToGrpc(opened));
  request_.reset();
  ticket.queue().refusals().Add(cost.bytes, [this, opened] { Fail(ToGrpc(opened)); });
}

void UnaryCall::Begin() {
  if (*method_->stopped) return Stop();
  if (ticket_ && ticket_->has_waited()) {
    absl::Status in_time = ticket_->CheckDeadline(TimeLeft(context_));
    if (!in_time.ok()) return Fail(ToGrpc(in_time));
  }
  if (method_->gate == nullptr || repeated_) return Handle();
  method_->gate->Admit(&peer_, request_.get(), [this](const absl::Status& allowed) {
    allowed.ok() ? Handle() : Fail(ToGrpc(allowed));
  });
}

void UnaryCall::Handle() {
  if (*method_->stopped) return Stop();
  method_->handler.run(peer_, request_.get(), Responder{this});
}

void UnaryCall::Conclude(const absl::Status& status, const Gate::Message* response) {
  if (!status.ok()) {
    if (absl::IsPermissionDenied(status) && method_->gate != nullptr)
      method_->gate->RecordRefusal(peer_, acl::NeedOf(*request_), status);
    return Fail(ToGrpc(status));
  }
  size_t bytes = response->ByteSizeLong();
  bool large_for_http = bytes >= admission::kLargeMessageBytes && RelayedPeer(context_);
  if (!HoldResponse(bytes, large_for_http ? Encoding::kJson : Encoding::kBinary)) return;
  NoteSize(bytes, large_for_http);
  if (method_->gate != nullptr) method_->gate->CountBytes(peer_, *response);
  if (bytes < admission::kLargeMessageBytes) {
    // gRPC's serializer would compute the sizes again.
    grpc::Slice slice(bytes);
    response->SerializeWithCachedSizesToArray(const_cast<uint8_t*>(slice.begin()));
    return writer_.Finish(grpc::ByteBuffer(&slice, 1), grpc::Status::OK, this);
  }
  grpc::ByteBuffer serialized;
  bool owned = false;
  grpc::Status written = Codec::Serialize(*response, &serialized, &owned);
  written.ok() ? writer_.Finish(serialized, written, this) : Fail(written);
}

bool UnaryCall::HoldResponse(size_t bytes, Encoding encoding) {
  if (!ticket_) return true;
  ticket_->ReleaseSlot(/*succeeded=*/true);
  if (reads_values_) ticket_->connection().NoteRead(bytes);
  if (method_->repeatable && !std::exchange(repeated_, true) && !ticket_->TryReserve(bytes)) {
    ticket_->AwaitMemory(bytes, [this] { Begin(); });
    return false;
  }
  ticket_->HoldResponse(bytes, encoding);
  return true;
}

void UnaryCall::Fail(const grpc::Status& status) {
  if (ticket_) {
    ticket_->ReleaseSlot(/*succeeded=*/false);
    ticket_->ResponseSent();
    ticket_->NoteOutcome({static_cast<absl::StatusCode>(status.error_code()), ""});
  }
  writer_.FinishWithError(status, this);
}

// By default a gRPC client refuses a message above 4 MiB, with an error that does not name the
// remedy. The metadata arrives first, and stays readable beside that error. The HTTP port uses it
// to recognise a large response.
void UnaryCall::NoteSize(size_t bytes, bool large_for_http) {
  constexpr size_t kUsualBytesMax = 4 << 20;
  if (bytes <= kUsualBytesMax && !large_for_http) return;
  context_.AddInitialMetadata(
      "kvd-answer-bytes",
      absl::StrCat(bytes, "; set grpc.max_receive_message_length to ", kMessageBytesMax));
}

}  // namespace kvd::service
