// The HTTP/1 server, on Boost.Beast and Boost.Asio. Each instance has one thread and one handler.
// A slow or silent client does not delay other clients.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "server/http/http_connection.h"

namespace kvd::service {

class HttpServer {
 public:
  // `thread_name` is a literal. Takes ownership of the listening sockets (see ListenOn), if any.
  // UNAVAILABLE if the process is out of descriptors or threads.
  static absl::StatusOr<std::unique_ptr<HttpServer>> Start(const char* thread_name,
                                                           PortSecurity security,
                                                           const HttpLimits& limits,
                                                           const std::vector<int>& sockets = {});
  // Stops.
  ~HttpServer();

  // Handles requests from now on; earlier connections are reset. Call it once. Thread-safe.
  void Serve(std::unique_ptr<HttpHandler> handler);
  // Takes ownership of a non-blocking connection that another listener has accepted and not read
  // from. That listener is responsible for limiting their number. Thread-safe.
  // Its requests carry `label`.
  void Take(int fd, const std::string& label = "");
  // Closes all sockets, destroys all tasks and waits for the thread. From one thread only.
  void Stop();

 private:
  struct Entry {
    std::shared_ptr<HttpConnection> connection;
    size_t buffered_bytes = 0;  // as counted in buffered_bytes_
  };

  HttpServer(std::shared_ptr<HttpLoop> loop, PortSecurity security, const HttpLimits& limits);
  void Add(int fd, const std::string& label);
  void OnChange(HttpConnection* connection);
  void ShedLoad(const HttpConnection* spared);

  bool stopped_ = false;

  // Used on the server's thread.
  HttpConnection::Context context_;
  std::map<const HttpConnection*, Entry> entries_;
  size_t buffered_bytes_ = 0;
};

}  // namespace kvd::service
