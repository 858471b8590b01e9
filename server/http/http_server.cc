#include "server/http/http_server.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "raft/runtime/thread_name.h"
#include "server/http/listening_sockets.h"

namespace kvd::service {
namespace {

using std::chrono::steady_clock;

// Further ones wait in the kernel until one of these ends.
constexpr size_t kConnectionsMax = 64;
// For a request to arrive, and for its answer to be taken.
constexpr std::chrono::seconds kReceiveMax(5);
constexpr std::chrono::seconds kSendMax(30);
// How long a client may take to close its end: what it still sends would reset the connection, and
// the answer with it.
constexpr std::chrono::seconds kCloseMax(1);
// Without descriptors there is nothing to accept with: tried again after this long.
constexpr std::chrono::milliseconds kRetry(50);

bool WouldBlock() { return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR; }

}  // namespace

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Bind(const std::string& address,
                                                             PortSecurity security) {
  auto sockets = ListenOn(address);
  if (!sockets.ok()) return sockets.status();
  int stop_event = eventfd(0, EFD_CLOEXEC);
  if (stop_event < 0) {
    for (int fd : *sockets) close(fd);
    return absl::UnavailableError(std::strerror(errno));
  }
  return std::unique_ptr<HttpServer>(
      new HttpServer(*std::move(sockets), stop_event, std::move(security)));
}

HttpServer::HttpServer(std::vector<int> sockets, int stop_event, PortSecurity security)
    : sockets_(std::move(sockets)),
      stop_event_(stop_event),
      security_(std::move(security)),
      thread_([this] { Run(); }) {}

HttpServer::~HttpServer() {
  uint64_t one = 1;
  (void)!write(stop_event_, &one, sizeof one);
  thread_.join();
  for (int fd : sockets_) close(fd);
  close(stop_event_);
}

void HttpServer::Serve(Handlers handlers) {
  auto shared = std::make_shared<const Handlers>(std::move(handlers));
  MutexLock lock(&mutex_);
  handlers_ = std::move(shared);
}

void HttpServer::Run() {
  NameThread("http");
  while (true) {
    std::vector<pollfd> waiting = {{stop_event_, POLLIN, 0}};
    auto end = steady_clock::now() + std::chrono::hours(1);
    for (const Connection& c : connections_) {
      bool writes = !c.unsent.empty() || c.socket->wants_write();
      waiting.push_back({c.socket->fd(), static_cast<short>(writes ? POLLOUT : POLLIN), 0});
      end = std::min(end, c.end);
    }
    size_t first_socket = waiting.size();
    if (connections_.size() < kConnectionsMax) {
      for (int fd : sockets_) waiting.push_back({fd, POLLIN, 0});
    }
    auto left = std::chrono::ceil<std::chrono::milliseconds>(end - steady_clock::now());
    if (poll(waiting.data(), waiting.size(), std::max(0, static_cast<int>(left.count()))) < 0)
      continue;
    if (waiting[0].revents != 0) return;
    size_t at = 1;
    auto now = steady_clock::now();
    for (auto it = connections_.begin(); it != connections_.end();) {
      bool ready = waiting[at++].revents != 0;
      bool goes_on = now < it->end && (!ready || Proceed(*it));
      it = goes_on ? std::next(it) : connections_.erase(it);
    }
    for (size_t i = first_socket; i < waiting.size(); ++i) {
      if (waiting[i].revents != 0) Accept(waiting[i].fd);
    }
  }
}

void HttpServer::Accept(int socket) {
  int fd = accept4(socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) {
    if (!WouldBlock() && errno != ECONNABORTED) std::this_thread::sleep_for(kRetry);
    return;
  }
  bool serves;
  {
    MutexLock lock(&mutex_);
    serves = handlers_ != nullptr;
  }
  if (!serves) return TurnAway(fd);
  connections_.push_back({std::make_unique<HttpSocket>(fd, &security_),
                          steady_clock::now() + kReceiveMax, "", "", false});
}

bool HttpServer::Proceed(Connection& connection) {
  return connection.unsent.empty() ? Receive(connection) : Send(connection);
}

bool HttpServer::Receive(Connection& connection) {
  char buffer[HttpSocket::kReceiveBytes];
  std::optional<size_t> size = connection.socket->Receive(buffer);
  if (!size) return false;
  if (connection.answered) return true;
  connection.received.append(buffer, *size);
  bool too_long = connection.received.size() > kHttpHeadBytesMax;
  if (!too_long && !IsWholeHead(connection.received)) return true;
  connection.unsent = Answer(*connection.socket, too_long ? "" : connection.received);
  connection.end = steady_clock::now() + kSendMax;
  return Send(connection);
}

bool HttpServer::Send(Connection& connection) {
  std::optional<size_t> size = connection.socket->Send(connection.unsent);
  if (!size) return false;
  connection.unsent.erase(0, *size);
  if (!connection.unsent.empty()) return true;
  connection.answered = true;
  connection.end = steady_clock::now() + kCloseMax;
  return connection.socket->EndSending();
}

std::string HttpServer::Answer(const HttpSocket& socket, const std::string& received) {
  auto request = ParseHttpRequest(received);
  if (!request) return FormatHttpResponse({400, "text/plain", "This is no HTTP request.\n"}, false);
  if (!socket.tls() && !security_.plain)
    return FormatHttpResponse({400, "text/plain", "This port requires HTTPS.\n"},
                              request->head_only);
  // Probes of load balancers and of Kubernetes have no certificate.
  bool open = security_.plain || security_.anonymous || request->path == "/healthz";
  if (!open && !socket.has_certificate())
    return FormatHttpResponse({403, "text/plain", "This page requires a client certificate.\n"},
                              request->head_only);
  std::shared_ptr<const Handlers> handlers;
  {
    MutexLock lock(&mutex_);
    handlers = handlers_;
  }
  auto it = handlers->find(request->path);
  if (it != handlers->end()) return FormatHttpResponse(it->second(), request->head_only);
  Response response;
  response.code = 404;
  response.body = "There is nothing here. Try:";
  for (const auto& [path, unused] : *handlers) response.body += " " + path;
  response.body += "\n";
  return FormatHttpResponse(response, request->head_only);
}

}  // namespace kvd::service
