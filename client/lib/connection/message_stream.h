// The messages of a stream from a store, read by one thread, with a limit on each wait: a store
// that says nothing more holds nobody up.
#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/support/async_stream.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>

#include "client/lib/connection/any_store.h"
#include "client/lib/connection/liveness_check.h"
#include "client/lib/connection/process_mark.h"
#include "proto/foundation/runtime/grpc/channel.h"  // deadlines by the steady clock

namespace kvd::client {

template <class Message>
class MessageStream {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Reader = grpc::ClientAsyncReader<Message>;
  using Prepare =
      std::function<std::unique_ptr<Reader>(grpc::ClientContext*, grpc::CompletionQueue*)>;

  // `prepare`: the stub's call of that name. `until`: for the call to begin.
  MessageStream(const Prepare& prepare, Time until, LivenessCheck liveness)
      : call_(std::make_unique<Call>(std::move(liveness))) {
    call_->reader = prepare(&call_->context, &call_->queue);
    call_->reader->StartCall(nullptr);
    open_ = Await(until);
  }
  ~MessageStream() {
    if (process_.forked()) {
      // The stream is the parent's.
      (void)call_.release();  // NOLINT(bugprone-unused-return-value)
      return;
    }
    (void)Finish();
    call_->queue.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (call_->queue.Next(&tag, &ok)) {
    }
  }
  MessageStream(const MessageStream&) = delete;
  MessageStream& operator=(const MessageStream&) = delete;

  // False: there are no more, or none came in time. Finish tells which.
  bool Read(Message* message, Time until) {
    if (!open_ || process_.forked()) return false;
    call_->reader->Read(message, nullptr);
    open_ = Await(until);
    return open_;
  }

  // Returns whether the store has begun to respond. Requires: nothing was read yet.
  bool AwaitResponse(Time until) {
    if (!open_ || process_.forked()) return false;
    call_->reader->ReadInitialMetadata(nullptr);
    open_ = Await(until);
    return open_;
  }

  // Ends a wait, and the stream with it. Thread-safe.
  void Cancel() {
    if (!process_.forked()) call_->context.TryCancel();
  }

  // Ends the stream if it is open. How it ended: DEADLINE_EXCEEDED after a wait that was too long.
  grpc::Status Finish() {
    if (process_.forked()) {
      return {grpc::StatusCode::FAILED_PRECONDITION, ProcessMark::kForked};
    }
    if (finished_) return status_;
    finished_ = true;
    if (open_) call_->context.TryCancel();
    open_ = false;
    call_->reader->Finish(&status_, nullptr);
    (void)Await(std::chrono::steady_clock::now() + kStatusWait);
    if (late_) status_ = {grpc::StatusCode::DEADLINE_EXCEEDED, "the store did not respond"};
    if (frozen_) status_ = LivenessCheck::FrozenError();
    return status_;
  }
  // Whether the stream has ended because its store is frozen.
  bool frozen() const { return frozen_; }

 private:
  // The status of a stream that has ended is there at once. But a read also fails for a message
  // that cannot be parsed, and the status then waits behind the unread messages.
  static constexpr std::chrono::seconds kStatusWait{2};

  struct Call {
    explicit Call(LivenessCheck check) : liveness(std::move(check)) {}
    LivenessCheck liveness;
    grpc::CompletionQueue queue;
    grpc::ClientContext context;
    std::unique_ptr<Reader> reader;
  };

  // Whether the one thing that is under way has succeeded.
  bool Await(Time until) {
    void* tag = nullptr;
    bool ok = false;
    call_->liveness.Reset();
    for (Time poll; poll < until && !frozen_; frozen_ = call_->liveness.IsFrozen()) {
      poll = std::min<Time>(until, std::chrono::steady_clock::now() + LivenessCheck::kPollInterval);
      if (call_->queue.AsyncNext(&tag, &ok, poll) == grpc::CompletionQueue::GOT_EVENT) return ok;
    }
    late_ = true;
    call_->context.TryCancel();
    Complete();
    return false;
  }
  void Complete() {
    void* tag = nullptr;
    bool ok = false;
    call_->queue.Next(&tag, &ok);
  }

  const ProcessMark process_;
  std::unique_ptr<Call> call_;
  bool open_ = false;
  bool late_ = false;
  bool frozen_ = false;
  bool finished_ = false;
  grpc::Status status_;
};

// Opens a stream at one of the stores, as AnyStore::Try does, and reads its first message.
// `prepare` is the stub's PrepareAsync method.
template <class Stub, class Request, class Message>
absl::Status OpenStream(AnyStore* stores, AnyStore::Time end,
                        std::unique_ptr<grpc::ClientAsyncReader<Message>> (Stub::*prepare)(
                            grpc::ClientContext*, const Request&, grpc::CompletionQueue*),
                        const Request& request, std::unique_ptr<MessageStream<Message>>* stream,
                        Message* first) {
  auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel, AnyStore::Time until) {
    auto call = [&](auto* context, auto* queue) {
      return (Stub(channel).*prepare)(context, request, queue);
    };
    *stream = std::make_unique<MessageStream<Message>>(call, until, stores->NewLivenessCheck());
    // The metadata travels with the first message, for which a slow link gets all the time.
    if ((*stream)->AwaitResponse(until) && (*stream)->Read(first, std::max(until, end)))
      return grpc::Status::OK;
    grpc::Status status = (*stream)->Finish();
    stream->reset();
    return status.ok() ? grpc::Status(grpc::StatusCode::UNAVAILABLE, "the store sent no response")
                       : status;
  };
  return stores->Try(attempt, end, {.id = IssuedIdOf(request)});
}

}  // namespace kvd::client
