#include "server/grpc/transport/disconnect.h"

#include <fcntl.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace kvd::service {
namespace {

bool HasPeerAmong(int fd, const std::set<std::string>& addresses) {
  sockaddr_storage storage = {};
  auto* peer = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  char host[NI_MAXHOST], port[NI_MAXSERV];
  if (getpeername(fd, peer, &size) != 0 ||
      getnameinfo(peer, size, host, sizeof host, port, sizeof port,
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return false;
  return addresses.contains(absl::StrCat("[", host, "]:", port)) ||
         addresses.contains(absl::StrCat(absl::StripPrefix(host, "::ffff:"), ":", port));
}

}  // namespace

size_t DisconnectPeers(const std::set<std::string>& addresses) {
  size_t closed = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc/self/fd", error), end; entry != end;
       entry.increment(error)) {
    int fd = -1;
    if (!absl::SimpleAtoi(entry->path().filename().string(), &fd) || !HasPeerAmong(fd, addresses))
      continue;
    // Another thread can close the descriptor and reuse its number, but not that of the duplicate.
    int own = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (own < 0) continue;
    if (HasPeerAmong(own, addresses) && shutdown(own, SHUT_RDWR) == 0) ++closed;
    close(own);
  }
  return closed;
}

}  // namespace kvd::service
