// The thread of an HttpServer: a Boost.Asio event loop with its listening sockets and connections.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "server/http/http_socket.h"
#include "server/http/port_security.h"

namespace kvd::service {

class HttpLoop {
 public:
  // UNAVAILABLE if the process is out of descriptors or threads.
  static absl::StatusOr<std::shared_ptr<HttpLoop>> Start(const char* thread_name);
  // Requires: Join has returned.
  virtual ~HttpLoop() = default;

  // Runs `task` on the thread, or never if Join has returned. Thread-safe.
  virtual void Post(std::function<void()> task) = 0;
  // Closes the listening sockets, and waits until all operations have ended and the thread exits.
  virtual void Join() = 0;

  // The other methods are for the loop's thread.
  // Takes ownership of the listening sockets. `on_accept` owns each new descriptor.
  virtual void Listen(const std::vector<int>& sockets, std::function<void(int fd)> on_accept) = 0;
  // Takes ownership of a connection. Null if that fails. `security` outlives the result.
  virtual std::unique_ptr<HttpSocket> Adopt(int fd, const PortSecurity* security) = 0;
};

}  // namespace kvd::service
