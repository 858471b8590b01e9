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

std::string PeerAddressOfSocket(int fd) {
  sockaddr_storage storage = {};
  auto* peer = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  char host[NI_MAXHOST], port[NI_MAXSERV];
  if (getpeername(fd, peer, &size) != 0 ||
      getnameinfo(peer, size, host, sizeof host, port, sizeof port,
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return "";
  const absl::string_view name = absl::StripPrefix(host, "::ffff:");
  return name.find(':') == name.npos ? absl::StrCat(name, ":", port)
                                     : absl::StrCat("[", host, "]:", port);
}

size_t DisconnectPeers(const std::set<std::string>& addresses) {
  auto is_selected = [&addresses](int fd) {
    const std::string address = PeerAddressOfSocket(fd);
    return !address.empty() && addresses.contains(address);
  };
  size_t closed = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc/self/fd", error), end; entry != end;
       entry.increment(error)) {
    int fd = -1;
    if (!absl::SimpleAtoi(entry->path().filename().string(), &fd) || !is_selected(fd)) continue;
    // Another thread can close the descriptor and reuse its number, but not that of the duplicate.
    int own = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (own < 0) continue;
    if (is_selected(own) && shutdown(own, SHUT_RDWR) == 0) ++closed;
    close(own);
  }
  return closed;
}

}  // namespace kvd::service
