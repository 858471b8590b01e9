#include "server/daemon/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <string>

namespace kvd::server {

absl::Status NotifyServiceManager(std::string_view state) {
  const char* variable = std::getenv("NOTIFY_SOCKET");
  if (variable == nullptr) return absl::OkStatus();
  const std::string path = variable;
  sockaddr_un address{.sun_family = AF_UNIX};
  if (!(path.starts_with('/') || path.starts_with('@')) || path.size() >= sizeof(address.sun_path))
    return absl::InvalidArgumentError("NOTIFY_SOCKET " + path + " is not a valid socket path");
  path.copy(address.sun_path, path.size());
  if (path.starts_with('@')) address.sun_path[0] = '\0';  // the abstract namespace
  int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return absl::ErrnoToStatus(errno, "socket");
  auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  ssize_t sent = sendto(fd, state.data(), state.size(), MSG_NOSIGNAL | MSG_DONTWAIT,
                        reinterpret_cast<const sockaddr*>(&address), length);
  absl::Status status = sent < 0 ? absl::ErrnoToStatus(errno, path) : absl::OkStatus();
  close(fd);
  return status;
}

}  // namespace kvd::server
