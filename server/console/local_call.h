// A gRPC call of the store to itself, for the HTTP server's thread. It runs on the store's loop,
// because another thread with a completion queue would also poll the loops' connections.
#pragma once

#include <grpcpp/generic/generic_stub.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/foundation/runtime/mutex.h"
#include "server/admission/response_turns.h"
#include "server/auth/peer.h"

namespace kvd::console {

class LocalCall : public std::enable_shared_from_this<LocalCall> {
 public:
  // A serialized response, or the status of the finished call.
  struct Event {
    grpc::ByteBuffer response;
    std::optional<absl::Status> end;
  };

  // `wake` runs on the loop when there is an event.
  LocalCall(CqLoop* loop, std::function<void()> wake) : loop_(loop), wake_(std::move(wake)) {}

  // For a unary call, before Start: a large response takes a turn of the owner until Cancel.
  void TakeTurns(std::weak_ptr<admission::ResponseTurns> turns, std::string owner) {
    turns_ = std::move(turns);
    owner_ = std::move(owner);
    unary_ = true;
  }
  // `channel` is in-process. `path` is /PACKAGE.SERVICE/METHOD.
  void Start(const std::shared_ptr<grpc::Channel>& channel, const std::string& path,
             const service::Peer& peer, const std::string& request);
  // The next response is read only after this call, so a slow client holds the stream back.
  // After a large response of a stream, it is read only after a further call, and stays in its
  // owner's working memory until then.
  std::optional<Event> Take();
  // Must be the last call. Does nothing to a finished call.
  void Cancel();

 private:
  void AwaitResponse();
  void EndTurn();
  void Read();
  void Deliver(Event event);

  CqLoop* const loop_;
  const std::function<void()> wake_;
  grpc::ClientContext context_;
  bool unary_ = false;

  // Used on the loop.
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  grpc::ByteBuffer buffer_;
  grpc::Status status_;
  std::weak_ptr<admission::ResponseTurns> turns_;
  std::string owner_;
  size_t turn_bytes_ = 0;  // 0: it has no turn

  Mutex mutex_;
  std::optional<Event> event_ ABSL_GUARDED_BY(mutex_);
  bool read_deferred_ ABSL_GUARDED_BY(mutex_) = false;
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace kvd::console
