// The base of the Kv service's streams that have one request and one response in flight at a time.
#pragma once

#include "server/grpc/auth/stream_pass.h"
#include "server/grpc/kv_service.h"

namespace kvd::service {

// `Stream` has the public members Accept(), Begin(), kMethod, and kOperation, its label in the
// metrics.
template <class Stream, class Request, class Response>
class KvService::PagedStream : public StreamCall<Stream> {
 public:
  // NOLINTNEXTLINE(bugprone-crtp-constructor-accessibility): the streams inherit it.
  explicit PagedStream(KvService* owner) : owner_(owner), writer_(&context_) {}

 protected:
  // The tag of a new call: accepts the next call, and begins this one if the gate allows it.
  CqTag* OnAccepted() {
    return this->AcceptTag(owner_, &owner_->stopped_, [this] {
      start_ = owner_->loop_->Now();
      Peer peer = PeerOf(owner_->gate_, context_);
      ticket_ = std::make_unique<admission::Ticket>(ConnectionOf(owner_->requests_, peer));
      ++ticket_->connection().usage.requests;
      absl::Status allowed = ticket_->OpenStream(Stream::kMethod);
      if (allowed.ok()) allowed = pass_.Begin(owner_->gate_, peer, &request_);
      allowed.ok() ? static_cast<Stream*>(this)->Begin() : Finish(allowed);
    });
  }

  // Calls a member function once gRPC has taken the admitted response.
  void Send(const Response& response, void (Stream::*next)()) {
    writer_.Write(response, this->Tag([this, next](bool ok) {
      ticket_->ResponseSent();
      if (!ok) return Finish(absl::CancelledError("the client disconnected"));
      (static_cast<Stream*>(this)->*next)();
    }));
  }

  void Finish(const absl::Status& status) {
    owner_->metrics_->Observe(Stream::kOperation, static_cast<int>(status.code()),
                              std::chrono::duration<double>(owner_->loop_->Now() - start_).count());
    ticket_->ReleaseSlot(status.ok());
    ticket_->NoteOutcome(status);
    ticket_->ResponseSent();
    writer_.Finish(ToGrpc(status), this->Tag([](bool) {}));
  }

  KvService* const owner_;
  grpc::ServerContext context_;
  StreamPass pass_;
  Request request_;
  grpc::ServerAsyncWriter<Response> writer_;
  std::unique_ptr<admission::Ticket> ticket_;
  MonotonicTime start_;
};

}  // namespace kvd::service
