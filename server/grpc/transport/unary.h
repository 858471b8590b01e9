// Serves the unary methods of gRPC services on a loop's queue. The generated macro
// KVD_SERVE_<SERVICE>(server) registers each method of a service by its declared route, so a method
// without a handler does not compile. See docs/internals/extending.md.
#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/async_unary_call.h>
#include <grpcpp/support/byte_buffer.h>

#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "kvd/methods.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/grpc/auth/gate.h"
#include "server/request/protocol/request_cost.h"

namespace kvd::service {

grpc::Status ToGrpc(const absl::Status& status);

// Until the deadline of the call.
Duration TimeLeft(const grpc::ServerContext& context);

// The caller has gone: ends the waits of its requests.
void NoteGone(Peer* peer);

// The base of a streaming call, which its operations in flight keep alive.
template <class Stream>
class StreamCall : public std::enable_shared_from_this<Stream> {
 protected:
  template <class Callback>
  CqTag* Tag(Callback callback) {
    return CqOnce::Make([self = this->shared_from_this(), callback = std::move(callback)](bool ok) {
      callback(ok);
    });
  }
  // Writes a message of `bytes`, and may take its contents. gRPC shows the reader no progress
  // within a message, so a large one is announced first: see transfer_probe.h. `bytes` is 0 for a
  // reader that expects no announcements.
  template <class Writer, class Message, class Callback>
  void WriteAnnounced(Writer* writer, Message* message, size_t bytes, Callback written) {
    if (bytes < kAnnouncedBytesMin) return writer->Write(*message, Tag(std::move(written)));
    Message announcement;
    announcement.set_announced_bytes(bytes);
    auto write = [this, writer, written, held = std::make_shared<Message>(std::move(*message))](
                     bool ok) { ok ? writer->Write(*held, Tag(written)) : written(false); };
    writer->Write(announcement, grpc::WriteOptions().set_buffer_hint(), Tag(std::move(write)));
  }
  // The tag for the arrival of a call. Has a new Stream(owner) accept the next call unless the
  // service has stopped, and then calls `begin`.
  template <class Service>
  CqTag* AcceptTag(Service* owner, const bool* stopped, std::function<void()> begin) {
    return Tag([owner, stopped, begin = std::move(begin)](bool ok) {
      if (!ok) return;
      if (!*stopped) std::make_shared<Stream>(owner)->Accept();
      begin();
    });
  }
};

// Completes a call, and must be called exactly once. The response may be null with an error.
template <class Response>
using Answer = std::function<void(const absl::Status&, Response*)>;

class UnaryCall;
// Converts to the Answer of any response type.
struct Responder {
  void operator()(const absl::Status& status, const Gate::Message* response) const;
  UnaryCall* call;
};

struct UnaryHandler {
  const Gate::Message* request_type;
  // The peer and the request live until the call is answered.
  std::function<void(const Peer&, Gate::Message*, Responder)> run;
  admission::Cost (*cost)(const Gate::Message&) = CostOf<Gate::Message>;
};

// `handle` takes the request, as a pointer or a reference, and an Answer. It may take the peer
// before them.
template <class Request, class Response, class Handle>
UnaryHandler HandlerOf(Handle handle) {
  auto run = [handle](const Peer& peer, Gate::Message* message, Responder respond) {
    auto* request = static_cast<Request*>(message);
    Answer<Response> answer = respond;
    if constexpr (std::is_invocable_v<const Handle&, const Peer&, Request*, Answer<Response>>) {
      handle(peer, request, std::move(answer));
    } else if constexpr (std::is_invocable_v<const Handle&, Request*, Answer<Response>>) {
      handle(request, std::move(answer));
    } else if constexpr (std::is_invocable_v<const Handle&, const Request&, Answer<Response>>) {
      handle(*request, std::move(answer));
    } else {
      handle(peer, *request, std::move(answer));
    }
  };
  return {&Request::default_instance(), std::move(run), [](const Gate::Message& request) {
            return CostOf(static_cast<const Request&>(request));
          }};
}

struct UnaryOptions {
  const bool* stopped;
  Gate* gate;  // null: anybody may call
  // The handler changes nothing, not even its request. It runs again if its response has to wait
  // for memory.
  bool repeatable = false;
  // Calls that gRPC may deliver at a time; further ones wait there. Debian's gRPC searches all
  // acceptors of a queue at each event.
  int ahead = 1;
  // Calls do not wait for the turn of their connection: requests of stores must not wait for
  // clients.
  bool immediate = false;
  // A call may wait, so its cancellation must be noticed.
  bool waits = false;
};

// Messages are untyped at this level, so that gRPC's templates are compiled only once.
using UnaryWriter = grpc::ServerAsyncResponseWriter<grpc::ByteBuffer>;
using UnaryAccept =
    std::function<void(grpc::ServerContext*, grpc::ByteBuffer*, UnaryWriter*, void* tag)>;

// Accepts calls of one method from now on. `accept` asks gRPC for the next call.
void ServeUnary(UnaryAccept accept, UnaryHandler handler, const UnaryOptions& options);

// The unary methods of one service, whose class is a generated KVD_SERVICE_<SERVICE>.
template <class Generated>
struct UnaryServer {
  using Service = Generated;
  using Accept = void (Service::*)(grpc::ServerContext*, grpc::ByteBuffer*, UnaryWriter*,
                                   grpc::CompletionQueue*, grpc::ServerCompletionQueue*, void*);

  void Serve(Accept accept, UnaryHandler handler, bool immediate = false) const {
    UnaryOptions own = options;
    own.immediate = immediate;
    ServeUnary([service = service, queue = queue, accept](
                   auto* context, auto* request, auto* writer,
                   void* tag) { (service->*accept)(context, request, writer, queue, queue, tag); },
               std::move(handler), own);
  }

  Service* service;
  grpc::ServerCompletionQueue* queue;
  UnaryOptions options;
};

#define KVD_ACCEPT(server, Method) (&decltype(server)::Service::Request##Method)

// The handler is the member function of `this` that has the name of the method.
#define KVD_ROUTE_TO_MEMBER(server, Method, Request, Response, immediate)                    \
  (server).Serve(KVD_ACCEPT(server, Method),                                                 \
                 kvd::service::HandlerOf<Request, Response>(                                 \
                     std::bind_front(&std::remove_pointer_t<decltype(this)>::Method, this)), \
                 immediate);
#define KVD_ROUTE_LOCAL(...) KVD_ROUTE_TO_MEMBER(__VA_ARGS__, false)
#define KVD_ROUTE_IMMEDIATE(...) KVD_ROUTE_TO_MEMBER(__VA_ARGS__, true)

}  // namespace kvd::service
