#include "server/http/listening_sockets.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <set>

#include "absl/strings/str_cat.h"
#include "proto/foundation/names/host_port.h"

namespace kvd::service {
namespace {

// How many connections may wait to be accepted; the kernel's own bound holds too.
constexpr int kBacklog = 4096;

bool SetOption(int fd, int level, int option, int value) {
  return setsockopt(fd, level, option, &value, sizeof value) == 0;
}

// A listening socket, or -1 with errno set.
int ListenOnOne(const addrinfo& at) {
  int fd = socket(at.ai_family, at.ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, at.ai_protocol);
  if (fd < 0) return -1;
  // Not SO_REUSEPORT: two daemons on one port would share its connections silently.
  bool ok = SetOption(fd, SOL_SOCKET, SO_REUSEADDR, 1) &&
            (at.ai_family != AF_INET6 || SetOption(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0)) &&
            bind(fd, at.ai_addr, at.ai_addrlen) == 0 && listen(fd, kBacklog) == 0;
  if (ok) return fd;
  int error = errno;
  close(fd);
  errno = error;
  return -1;
}

// Of an address that this machine does not have, such as ::1 where IPv6 is off: nobody connects to
// it.
bool IsLacking(int error) { return error == EADDRNOTAVAIL || error == EAFNOSUPPORT; }

std::string WithRemedy(int error) {
  std::string why = std::strerror(error);
  switch (error) {
    case EADDRINUSE: return why + "; stop the process that uses the port, or choose another port";
    case EADDRNOTAVAIL:
      return why +
             "; use an address of this machine, and set the address that others connect to with "
             "--advertise";
    case EACCES: return why + "; ports below 1024 require root or CAP_NET_BIND_SERVICE";
    default: return why;
  }
}

}  // namespace

absl::StatusOr<std::vector<int>> ListenOn(const std::string& address) {
  auto parsed = ParseHostPort(address);
  if (!parsed.ok()) return parsed.status();
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  int error =
      getaddrinfo(parsed->host.c_str(), std::to_string(parsed->port).c_str(), &hints, &found);
  if (error != 0) {
    return absl::UnavailableError(
        absl::StrCat("cannot resolve the host name (", gai_strerror(error), ")"));
  }
  std::vector<int> sockets;
  std::set<std::string> seen;  // a hosts file may name an address twice
  int why = 0;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    std::string bytes(reinterpret_cast<const char*>(at->ai_addr), at->ai_addrlen);
    if (!seen.insert(std::move(bytes)).second) continue;
    int fd = ListenOnOne(*at);
    if (fd >= 0) {
      sockets.push_back(fd);
    } else if (why == 0 || IsLacking(why)) {
      why = errno;
    }
  }
  freeaddrinfo(found);
  // Another program on one of the host's addresses would get a part of the clients.
  if (!sockets.empty() && (why == 0 || IsLacking(why))) return sockets;
  for (int fd : sockets) close(fd);
  return absl::UnavailableError(WithRemedy(why));
}

absl::StatusOr<std::vector<int>> ListenBeside(const std::vector<int>& sockets, uint16_t port) {
  std::vector<int> added;
  for (int known : sockets) {
    sockaddr_in6 address = {};  // large enough for IPv4 too, whose port has the same offset
    addrinfo at = {.ai_socktype = SOCK_STREAM,
                   .ai_addrlen = sizeof address,
                   .ai_addr = reinterpret_cast<sockaddr*>(&address)};
    bool found = getsockname(known, at.ai_addr, &at.ai_addrlen) == 0;
    at.ai_family = address.sin6_family;
    address.sin6_port = htons(port);
    int fd = found ? ListenOnOne(at) : -1;
    if (fd < 0) {
      std::string why = WithRemedy(errno);
      for (int opened : added) close(opened);
      return absl::UnavailableError(why);
    }
    added.push_back(fd);
  }
  return added;
}

void TurnAway(int connection) {
  // Without lingering the client gets a reset, which ends its attempt; an end of the stream would
  // look like a server that has nothing to say.
  linger at_once = {1, 0};
  setsockopt(connection, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  close(connection);
}

}  // namespace kvd::service
