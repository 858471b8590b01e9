#include "server/grpc/transport/listener.h"

#include <grpcpp/resource_quota.h>
#include <grpcpp/security/server_credentials.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "proto/types/etcd_keyspace.h"
#include "server/grpc/transport/first_bytes.h"
#include "server/grpc/transport/response_batch.h"
#include "server/grpc/transport/tls_credentials.h"
#include "server/http/listening_sockets.h"

namespace kvd::server {
namespace {

// Without descriptors there is nothing to accept with: tried again after this long.
constexpr int kRetryMillis = 50;

// poll reports the connection as readable once it has this many bytes.
void WakeAt(int fd, int bytes) { setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes); }

}  // namespace

void ApplyLimits(grpc::ServerBuilder& builder, const ListenerPatience& patience) {
  using L = ListenerLimits;
  builder.SetMaxReceiveMessageSize(static_cast<int>(L::kReceiveBytesMax));
  // What is sent is bounded where it is made: pages, items, entries.
  builder.SetMaxSendMessageSize(-1);
  builder.AddChannelArgument(GRPC_ARG_MAX_METADATA_SIZE, L::kMetadataBytesMax);
#ifdef GRPC_ARG_ABSOLUTE_MAX_METADATA_SIZE
  // Between the limit above and this one, gRPC refuses calls at random.
  builder.AddChannelArgument(GRPC_ARG_ABSOLUTE_MAX_METADATA_SIZE, L::kMetadataBytesMax);
#endif
  builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, patience.streams_max);
  // Later versions of gRPC also count finished calls that the server has not released yet, and so
  // refuse calls of a client that keeps to the limit.
  builder.AddChannelArgument("grpc.http.overload_protection", 0);
  builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, L::kHandshakeMillisMax);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS,
                             L::kPingMillisMin);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, L::kPingStrikesMax);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, patience.keepalive_millis);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, patience.keepalive_timeout_millis);
  // Later versions of gRPC use this timeout instead.
  builder.AddChannelArgument("grpc.http2.ping_timeout_ms", patience.keepalive_timeout_millis);
  builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, patience.idle_millis_max);
  builder.AddChannelArgument(GRPC_ARG_ENABLE_CHANNELZ, 0);  // nothing reads its counters
  grpc::ResourceQuota quota("kvd");
  quota.Resize(patience.memory_bytes);
  builder.SetResourceQuota(quota);
}

absl::StatusOr<std::unique_ptr<Listener>> Listener::Bind(const std::string& address) {
  auto sockets = service::ListenOn(address);
  if (!sockets.ok()) return sockets.status();
  int wake_event = eventfd(0, EFD_CLOEXEC);
  if (wake_event < 0) {
    for (int fd : *sockets) close(fd);
    return absl::UnavailableError(std::strerror(errno));
  }
  return std::unique_ptr<Listener>(new Listener(*sockets, wake_event));
}

Listener::Listener(const std::vector<int>& sockets, int wake_event)
    : own_sockets_(sockets), wake_event_(wake_event) {
  for (int fd : sockets) sockets_[fd] = "";
  thread_ = std::thread([this] { AcceptLoop(); });
}

Listener::~Listener() {
  Stop();
  for (const auto& [fd, keyspace] : sockets_) close(fd);
  for (const Accepted& accepted : silent_) close(accepted.fd);
  close(wake_event_);
}

void Listener::AddTo(grpc::ServerBuilder& builder, const service::PortSecurity& security) {
  auto add = [&builder](std::shared_ptr<grpc::ServerCredentials> credentials) {
    return builder.experimental().AddExternalConnectionAcceptor(
        grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
        std::move(credentials));
  };
  admit_ = security.admit;
  int slots = keyspaces_ != nullptr ? service::kConnectionSlots : 1;
  for (int slot = 0; slot < slots; ++slot) {
    if (security.plain) plain_.push_back(add(PortCredentials(nullptr, slot)));
    if (security.tls != nullptr) tls_.push_back(add(PortCredentials(security.tls, slot)));
  }
}

absl::Status Listener::AddKeyspacePort(const std::string& keyspace, uint16_t port) {
  auto sockets = service::ListenBeside(own_sockets_, port);
  if (!sockets.ok()) return sockets.status();
  MutexLock lock(&mutex_);
  for (int fd : *sockets) sockets_[fd] = keyspace;
  Wake();
  return absl::OkStatus();
}

void Listener::RemoveKeyspacePort(const std::string& keyspace) {
  MutexLock lock(&mutex_);
  std::erase_if(sockets_, [&keyspace](const auto& socket) {
    if (socket.second != keyspace) return false;
    // A socket that is being polled would keep listening after close.
    shutdown(socket.first, SHUT_RDWR);
    close(socket.first);
    return true;
  });
  Wake();
}

void Listener::Wake() const { eventfd_write(wake_event_, 1); }

void Listener::Stop() {
  if (!thread_.joinable()) return;
  stopping_ = true;
  Wake();
  thread_.join();
  // Otherwise clients would wait in the backlog while the store flushes, instead of trying another.
  MutexLock lock(&mutex_);
  for (const auto& [fd, keyspace] : sockets_) shutdown(fd, SHUT_RDWR);
}

void Listener::AcceptLoop() {
  bool able = true;
  while (!stopping_) {
    std::vector<pollfd> waiting = {{wake_event_, POLLIN, 0}};
    {
      MutexLock lock(&mutex_);
      for (const auto& [fd, keyspace] : sockets_) waiting.push_back({fd, POLLIN, 0});
    }
    const size_t first_silent = waiting.size();
    for (const Accepted& one : silent_) waiting.push_back({one.held ? -1 : one.fd, POLLIN, 0});
    int timeout_ms = !able ? kRetryMillis : silent_.empty() ? -1 : 250;
    // Without free descriptors the sockets stay readable, so only the event is polled.
    if (poll(waiting.data(), able ? waiting.size() : 1, timeout_ms) < 0) continue;
    if (eventfd_t count = 0; waiting[0].revents != 0 && eventfd_read(wake_event_, &count) == 0)
      continue;
    auto now = std::chrono::steady_clock::now();
    std::vector<Accepted> before = std::exchange(silent_, {});
    for (size_t i = 0; i < before.size(); ++i) {
      bool due =
          !able || before[i].held || waiting[first_silent + i].revents != 0 || now >= before[i].end;
      if (!due || !HandOver(&before[i], /*readable=*/able)) silent_.push_back(before[i]);
    }
    bool polled = std::exchange(able, true);
    for (size_t i = 1; i < first_silent; ++i) {
      if (!polled || waiting[i].revents != 0) able = AcceptFrom(waiting[i].fd) && able;
    }
  }
}

bool Listener::AcceptFrom(int socket) {
  while (true) {
    int fd = -1;
    std::string keyspace;
    {
      MutexLock lock(&mutex_);
      if (!sockets_.contains(socket)) return true;
      keyspace = sockets_.at(socket);
      fd = accept4(socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    }
    if (fd < 0) {
      if (errno == EINTR || errno == ECONNABORTED) continue;
      return errno == EAGAIN || errno == EWOULDBLOCK;
    }
    if (!serves_) {
      service::TurnAway(fd);
      continue;
    }
    if (!admit_(fd)) {
      close(fd);
      continue;
    }
    int no_delay = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &no_delay, sizeof no_delay);
    auto patience = std::chrono::milliseconds(ListenerLimits::kHandshakeMillisMax);
    Accepted accepted{socket, fd, std::chrono::steady_clock::now() + patience, keyspace};
    if (!HandOver(&accepted, /*readable=*/false)) silent_.push_back(accepted);
  }
}

bool Listener::HandOver(Accepted* accepted, bool readable) {
  char first[kFirstBytesMax];
  first[0] = '\0';
  Protocol protocol = Protocol::kGrpc;
  bool inspects = http_ != nullptr || (keyspaces_ != nullptr && !tls_.empty());
  if (inspects || (!plain_.empty() && !tls_.empty())) {
    ssize_t got = recv(accepted->fd, first, inspects ? sizeof first : 1, MSG_PEEK);
    bool ended = got == 0 || (got < 0 && errno != EAGAIN);
    size_t size = std::max<ssize_t>(got, 0);
    if (size == 0 || inspects) {
      Greeting greeting = GreetingOf({first, size});
      protocol = greeting.protocol;
      if (accepted->keyspace.empty())
        accepted->keyspace = KeyspaceOfServerName(greeting.server_name);
    }
    if (protocol == Protocol::kUnknown) {
      // Readable without a new byte: the client has closed its end behind the bytes seen before.
      ended = ended || (readable && size == accepted->seen_bytes);
      if (ended || std::chrono::steady_clock::now() >= accepted->end) {
        close(accepted->fd);
        return true;
      }
      // The bytes stay in the socket: without this, poll would return at once.
      if (size > 0) WakeAt(accepted->fd, static_cast<int>(size + 1));
      accepted->seen_bytes = size;
      return false;
    }
  }
  if (accepted->seen_bytes > 0) WakeAt(accepted->fd, 1);
  if (protocol == Protocol::kHttp1 && http_ != nullptr) {
    http_(accepted->fd, accepted->keyspace);
    return true;
  }
  return HandToGrpc(accepted,
                    plain_.empty() || (!tls_.empty() && first[0] == service::kTlsHandshakeByte));
}

bool Listener::HandToGrpc(Accepted* accepted, bool tls) {
  using Claim = service::ConnectionKeyspaces::Claim;
  Claim claim{Claim::Result::kGranted};
  if (keyspaces_ != nullptr)
    claim = keyspaces_->Add(accepted->fd, accepted->keyspace, std::chrono::steady_clock::now());
  accepted->held = claim.result == Claim::Result::kWait;
  if (claim.result == Claim::Result::kRefused) close(accepted->fd);
  if (claim.result != Claim::Result::kGranted) return !accepted->held;
  service::NoteSocket(accepted->fd);
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
  connection.listener_fd = accepted->socket;
  connection.fd = accepted->fd;
  (tls ? tls_ : plain_).at(claim.slot)->HandleNewConnection(&connection);
  return true;
}

}  // namespace kvd::server
