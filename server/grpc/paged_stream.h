// The base of the Kv service's streams that have one request and one response in flight at a time.
#pragma once

#include "server/grpc/auth/stream_pass.h"
#include "server/grpc/kv_service.h"

namespace kvd::service {

// `Stream` has the public members Accept(), Begin() and kOperation, its label in the metrics.
template <class Stream, class Request, class Response>
class KvService::PagedStream : public StreamCall<Stream> {
 public:
  explicit PagedStream(KvService* owner)
      : owner_(owner), budget_(owner->budget_), writer_(&context_) {}
  ~PagedStream() { budget_->Return(counted_); }

 protected:
  // The tag of a new call: accepts the next call, and begins this one if the gate allows it.
  CqTag* OnAccepted() {
    return this->Tag([this](bool ok) {
      if (!ok) return;
      if (!owner_->stopped_) std::make_shared<Stream>(owner_)->Accept();
      start_ = owner_->loop_->Now();
      absl::Status allowed = pass_.Begin(owner_->gate_, context_, &request_);
      allowed.ok() ? static_cast<Stream*>(this)->Begin() : Finish(allowed);
    });
  }

  // Asks the gate, and takes a large response from the budget. RESOURCE_EXHAUSTED if the budget is
  // used up: the client resumes later, after the previous response.
  absl::Status Admit(const Response& response, size_t bytes) {
    absl::Status status = pass_.Next(response);
    if (!status.ok() || bytes < AnswerBudget::kCountedBytesMin) return status;
    status = budget_->Check(bytes);
    if (!status.ok()) return status;
    budget_->Take(bytes);
    counted_ = bytes;
    return status;
  }

  // Calls a member function once gRPC has taken the admitted response.
  void Send(const Response& response, void (Stream::*next)()) {
    writer_.Write(response, this->Tag([this, next](bool ok) {
      budget_->Return(std::exchange(counted_, 0));
      if (!ok) return Finish(absl::CancelledError("the client disconnected"));
      (static_cast<Stream*>(this)->*next)();
    }));
  }

  void Finish(const absl::Status& status) {
    owner_->metrics_->Observe(Stream::kOperation, static_cast<int>(status.code()),
                              std::chrono::duration<double>(owner_->loop_->Now() - start_).count());
    writer_.Finish(ToGrpc(status), this->Tag([](bool) {}));
  }

  KvService* const owner_;
  const std::shared_ptr<AnswerBudget> budget_;
  grpc::ServerContext context_;
  StreamPass pass_;
  Request request_;
  grpc::ServerAsyncWriter<Response> writer_;
  size_t counted_ = 0;  // bytes taken from the budget
  MonotonicTime start_;
};

}  // namespace kvd::service
