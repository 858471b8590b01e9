#include "server/grpc/transport/unary.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"

namespace kvd::service {

grpc::Status ToGrpc(const absl::Status& status) {
  if (status.ok()) return grpc::Status::OK;
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()), std::string(status.message()),
                      SerializeStatus(status));
}

UnaryCall::UnaryCall(std::shared_ptr<UnaryMethod> method) : method_(std::move(method)) {}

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
  if (method_->gate == nullptr) return Enqueue();
  peer_ = method_->gate->Identify(context_);
  method_->gate->Admit(&peer_, request(), [this](const absl::Status& allowed) {
    allowed.ok() ? Enqueue() : Fail(ToGrpc(allowed));
  });
}

void UnaryCall::Enqueue() {
  if (method_->caller == Caller::kStore) return Handle();
  queue_ = CqLoop::Current()->requests();
  std::string address = context_.peer();
  connection_ = queue_->Of(address);
  if (method_->gate == nullptr) peer_.address = std::move(address);
  queue_->Add(connection_, [this] { Handle(); });
}

void UnaryCall::Handle() {
  if (*method_->stopped) return Stop();
  if (queue_ != nullptr) {
    cost_ = Cost();
    queue_->Begin(connection_.get(), cost_);
  }
  Execute();
}

bool UnaryCall::Conclude(absl::Status status, const Gate::Message* response) {
  if (queue_ != nullptr) queue_->End(connection_, cost_);
  size_t bytes = status.ok() ? response->ByteSizeLong() : 0;
  if (status.ok() && method_->budget != nullptr) status = TakeBudget(bytes);
  if (!status.ok()) {
    Fail(ToGrpc(status));
    return false;
  }
  NoteSize(bytes);
  if (method_->gate != nullptr) method_->gate->CountBytes(peer_, *response);
  return true;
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
