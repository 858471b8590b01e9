// A small HTTP server for people and Prometheus: /metrics, /healthz. One thread, on which the
// handlers run; they must be thread-safe. A client that is slow or silent holds up nobody else.
#pragma once

#include <chrono>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/runtime/mutex.h"
#include "server/http/http_message.h"
#include "server/http/http_socket.h"

namespace kvd::service {

class HttpServer {
 public:
  using Response = HttpResponse;
  using Handler = std::function<Response()>;
  using Handlers = std::map<std::string, Handler>;  // by path

  // Takes HOST:PORT. Connections are turned away until Serve. The error is ListenOn's.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Bind(const std::string& address,
                                                          PortSecurity security = {});
  // Answers requests from now on. The handlers may be called until this is destroyed.
  void Serve(Handlers handlers) ABSL_LOCKS_EXCLUDED(mutex_);
  ~HttpServer();

 private:
  using Time = std::chrono::steady_clock::time_point;
  struct Connection {
    std::unique_ptr<HttpSocket> socket;
    Time end;              // closed then, whatever it is doing
    std::string received;  // until the request's head is whole
    std::string unsent;    // of the answer
    bool answered = false;
  };

  HttpServer(std::vector<int> sockets, int stop_event, PortSecurity security);
  void Run();
  void Accept(int socket);
  // What the connection is ready for; false once it is to be closed.
  bool Proceed(Connection& connection);
  bool Receive(Connection& connection);
  bool Send(Connection& connection);
  std::string Answer(const HttpSocket& socket, const std::string& received)
      ABSL_LOCKS_EXCLUDED(mutex_);

  const std::vector<int> sockets_;
  const int stop_event_;
  const PortSecurity security_;
  Mutex mutex_;
  std::shared_ptr<const Handlers> handlers_ ABSL_GUARDED_BY(mutex_);  // null until Serve
  // The thread's.
  std::list<Connection> connections_;
  std::thread thread_;
};

}  // namespace kvd::service
