// The gRPC port: the socket that it listens on, and what a client may cost. A bad client is
// refused, cut off, or bounded; the others are served on.
#pragma once

#include <grpcpp/server_builder.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/foundation/base/limits.h"
#include "server/grpc/transport/connection_keyspaces.h"
#include "server/http/port_security.h"

namespace kvd::server {

// Fixed, since clients and other stores rely on them.
struct ListenerLimits {
  // One message; a larger one is RESOURCE_EXHAUSTED.
  static constexpr size_t kReceiveBytesMax = kStoreReceiveBytesMax;
  // The header fields of a call, in one frame; more is RESOURCE_EXHAUSTED. Ours carry a token at
  // most.
  static constexpr int kMetadataBytesMax = 16 << 10;
  // Calls under way on one connection. Well-behaved clients hold further ones back; what comes all
  // the same is refused.
  static constexpr int kStreamsMax = 1024;
  // With --etcd-listen: etcd's clients can open a stream for each watch, and etcd has no limit.
  static constexpr int kEtcdStreamsMax = 1'000'000;
  // From accepting a connection to the client's HTTP/2 settings; then it is closed.
  static constexpr int kHandshakeMillisMax = 10'000;
  // A client may ping this often while nothing is sent to it, and sooner this many times; then it
  // gets GOAWAY with ENHANCE_YOUR_CALM. Our own ping every 10 s.
  static constexpr int kPingMillisMin = 5'000;
  static constexpr int kPingStrikesMax = 2;
  // A silent connection is asked for a sign of life, and closed without one: of a machine that has
  // vanished nothing else is heard.
  static constexpr int kKeepaliveMillis = 30'000;
  static constexpr int kKeepaliveTimeoutMillis = 20'000;
  // A connection without a call is closed after this; a gRPC client opens it anew when it has
  // something to ask. There is no limit on a connection's age: pipelines and Raft's streams are as
  // old as both ends, and to cut them would gain nothing.
  static constexpr int kIdleMillisMax = 300'000;
  // Of gRPC's buffers for all connections together. What was answered and is not taken has a bound
  // of its own: server/admission.
  static constexpr size_t kMemoryBytes = size_t{1} << 30;
};

// Those that a test may want smaller, to see what comes of them.
struct ListenerPatience {
  int keepalive_millis = ListenerLimits::kKeepaliveMillis;
  int keepalive_timeout_millis = ListenerLimits::kKeepaliveTimeoutMillis;
  int idle_millis_max = ListenerLimits::kIdleMillisMax;
  size_t memory_bytes = ListenerLimits::kMemoryBytes;
  int streams_max = ListenerLimits::kStreamsMax;
};

// Sets all of the above but the descriptors, which ClientConnections limits.
void ApplyLimits(grpc::ServerBuilder& builder, const ListenerPatience& patience = {});

// Accepts connections and hands them to a gRPC server. gRPC 1.51's own listener closes for good
// when the process runs out of descriptors; this one closes what comes while connections hold all
// that they may, and accepts again as soon as some have gone.
class Listener {
 public:
  // Takes HOST:PORT, on every address that the host stands for. Connections are turned away until
  // Start, so that clients try another store at once. The error is ListenOn's
  // (server/http/listening_sockets.h).
  static absl::StatusOr<std::unique_ptr<Listener>> Bind(const std::string& address);
  // Stops.
  ~Listener();

  // Connections will go to the server that is being built. Once, before it is built.
  void AddTo(grpc::ServerBuilder& builder, const service::PortSecurity& security);
  // Connections that speak HTTP/1 (first_bytes.h) go to `take` instead, unread and non-blocking. It
  // runs on the listener's thread and owns the descriptor. Before Start.
  using TakeHttp = std::function<void(int fd, const std::string& keyspace)>;
  void set_http(TakeHttp take) { http_ = std::move(take); }
  // Records the etcd keyspace of each gRPC connection in `keyspaces`. Before AddTo.
  void set_keyspaces(service::ConnectionKeyspaces* keyspaces) { keyspaces_ = keyspaces; }
  // Also listens on HOST:PORT, for connections to this keyspace. Both are thread-safe.
  absl::Status AddKeyspacePort(const std::string& keyspace, uint16_t port);
  void RemoveKeyspacePort(const std::string& keyspace);
  // Hands connections to the server, which runs, from now on.
  void Start() { serves_ = true; }
  // Accepts no more; waits for the thread. Before the server ends.
  void Stop();

 private:
  Listener(const std::vector<int>& sockets, int wake_event);
  void AcceptLoop();
  // All that wait on a socket. False if the system has nothing left to accept with.
  bool AcceptFrom(int socket);
  void Wake() const;
  struct Accepted {
    int socket;
    int fd;
    std::chrono::steady_clock::time_point end;  // closed then, if its kind is still unknown
    std::string keyspace;
    size_t seen_bytes = 0;
    bool held = false;  // until a slot of its address is free (ConnectionKeyspaces)
  };
  // False if the connection has to wait: where several kinds are accepted, its first bytes tell TLS
  // from plain text, and gRPC from HTTP/1. `readable`: poll has reported it.
  bool HandOver(Accepted* accepted, bool readable);
  bool HandToGrpc(Accepted* accepted, bool tls);

  Mutex mutex_;
  // The listening sockets and their keyspaces; empty for those of Bind.
  std::map<int, std::string> sockets_ ABSL_GUARDED_BY(mutex_);
  const std::vector<int> own_sockets_;  // those of Bind
  const int wake_event_;
  std::atomic<bool> stopping_{false};
  service::ConnectionKeyspaces* keyspaces_ = nullptr;
  std::function<bool(int fd)> admit_;
  // By slot (connection_slot.h). Empty: that kind of connection is not accepted.
  std::vector<std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor>> plain_, tls_;
  TakeHttp http_;                 // null: all connections are gRPC
  std::vector<Accepted> silent_;  // the thread's
  std::atomic<bool> serves_{false};
  std::thread thread_;
};

}  // namespace kvd::server
