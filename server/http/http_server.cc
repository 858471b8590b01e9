#include "server/http/http_server.h"

#include <unistd.h>

#include <utility>

#include "server/http/listening_sockets.h"

namespace kvd::service {

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Start(const char* thread_name,
                                                              PortSecurity security,
                                                              const HttpLimits& limits,
                                                              const std::vector<int>& sockets) {
  auto loop = HttpLoop::Start(thread_name);
  if (!loop.ok()) {
    for (int fd : sockets) close(fd);
    return loop.status();
  }
  std::unique_ptr<HttpServer> server(new HttpServer(*loop, std::move(security), limits));
  (*loop)->Post([self = server.get(), sockets] {
    self->context_.loop->Listen(sockets, [self](int fd) {
      self->context_.security.admit(fd) ? self->Add(fd, "") : TurnAway(fd);
    });
  });
  return server;
}

HttpServer::HttpServer(std::shared_ptr<HttpLoop> loop, PortSecurity security,
                       const HttpLimits& limits)
    : context_{.security = std::move(security),
               .limits = limits,
               .loop = std::move(loop),
               .on_change = [this](HttpConnection* connection) { OnChange(connection); }} {}

HttpServer::~HttpServer() { Stop(); }

void HttpServer::Serve(std::unique_ptr<HttpHandler> handler) {
  auto shared = std::make_shared<std::unique_ptr<HttpHandler>>(std::move(handler));
  context_.loop->Post([this, shared] { context_.handler = std::move(*shared); });
}

void HttpServer::Take(int fd, const std::string& label) {
  // Closes the descriptor if the server has stopped and the task never runs.
  std::shared_ptr<int> owner(new int(fd), [](const int* owned) {
    if (*owned >= 0) close(*owned);
    delete owned;
  });
  context_.loop->Post([this, owner, label] { Add(std::exchange(*owner, -1), label); });
}

void HttpServer::Stop() {
  if (std::exchange(stopped_, true)) return;
  context_.loop->Post([this] {
    while (!entries_.empty()) std::shared_ptr(entries_.begin()->second.connection)->Close();
    context_.handler.reset();
  });
  context_.loop->Join();
}

void HttpServer::Add(int fd, const std::string& label) {
  if (context_.handler == nullptr) return TurnAway(fd);
  std::unique_ptr<HttpSocket> socket = context_.loop->Adopt(fd, &context_.security);
  if (socket == nullptr) return;
  auto connection = std::make_shared<HttpConnection>(std::move(socket), &context_, label);
  entries_[connection.get()] = {connection};
  connection->Advance();
}

void HttpServer::OnChange(HttpConnection* connection) {
  Entry& entry = entries_.at(connection);
  buffered_bytes_ -= std::exchange(entry.buffered_bytes, connection->buffered_bytes());
  buffered_bytes_ += entry.buffered_bytes;
  if (connection->closed()) {
    entries_.erase(connection);
  } else {
    ShedLoad(connection);
  }
}

void HttpServer::ShedLoad(const HttpConnection* spared) {
  // Closing a connection that buffers less would free little memory and hit ordinary clients.
  constexpr size_t kSmallBytes = 16 << 10;
  while (buffered_bytes_ > context_.limits.buffered_bytes_max) {
    std::shared_ptr<HttpConnection> slowest;
    for (const auto& [connection, entry] : entries_) {
      if (connection == spared || entry.buffered_bytes <= kSmallBytes) continue;
      if (slowest == nullptr || connection->progress_at() < slowest->progress_at())
        slowest = entry.connection;
    }
    if (slowest == nullptr) return;
    slowest->Shed();
  }
}

}  // namespace kvd::service
