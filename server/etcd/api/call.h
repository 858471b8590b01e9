// One call of etcd's API, as gRPC and the JSON gateway see it. All of it lives on one loop.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "server/auth/peer.h"

namespace kvd::etcd {

using Message = google::protobuf::Message;
using MessagePtr = std::unique_ptr<Message>;
using Method = const google::protobuf::MethodDescriptor*;

struct Caller {
  service::Peer peer;
  // The metadata "hasleader": the call fails early, and a stream ends, while there is no leader.
  bool requires_leader = false;
  std::string keyspace;  // that the connection or the call selects; empty: none
  absl::Status refusal;  // if the transport cannot determine that

  // For the metadata kKeyspaceMetadata.
  void SelectKeyspace(const std::string& name) {
    if (keyspace.empty()) keyspace = name;
    if (keyspace != name)
      refusal = absl::PermissionDeniedError("this endpoint serves another keyspace");
  }
};

// The transport's end of a call. No function of it calls into the Call before it returns.
class Reply {
 public:
  virtual ~Reply() = default;
  // Queues a response. A method without a stream of responses sends one, and then finishes.
  virtual void Send(const Message& response) = 0;
  // If it takes parts, the only response is the merge of all parts and the argument of Send.
  virtual bool takes_parts() const { return false; }
  virtual void SendPart(const Message&) {}
  // Ends the call behind what is queued. At most once; nothing is sent afterwards.
  virtual void Finish(const absl::Status& status) = 0;
  // Bytes that are queued, and that the client has not taken.
  virtual size_t unsent_bytes() const = 0;
  // Until the client's deadline.
  virtual Duration TimeLeft() const { return Duration::max(); }

  // Set when the call begins; null if it bypasses admission. The transport accounts for its unsent
  // responses here, and drops the pointer on the loop.
  std::shared_ptr<admission::Ticket> ticket;
};

// The API's end of a call. The transport keeps it until Reply::Finish, or until it calls Cancel.
class Call {
 public:
  virtual ~Call() = default;
  // A message of the method's request type. A method without a stream of requests gets one.
  virtual void Receive(MessagePtr request) = 0;
  // The client sends no more requests.
  virtual void EndOfRequests() {}
  // Reply::unsent_bytes has fallen to 0.
  virtual void OnDrained() {}
  // The client has gone. Its Reply may still be called, and ignores that.
  virtual void Cancel() {}
};

class CallServer {
 public:
  virtual ~CallServer() = default;
  // Requires: `method` is one of Methods().
  virtual std::shared_ptr<Call> Begin(Method method, Caller caller,
                                      std::shared_ptr<Reply> reply) = 0;
};

}  // namespace kvd::etcd
