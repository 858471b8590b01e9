#include "server/grpc/transport/response_batch.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace kvd::service {
namespace {

// 0: none.
std::atomic<int>& SocketOfPort(uint16_t peer_port) {
  static std::array<std::atomic<int>, UINT16_MAX + 1> sockets;
  return sockets[peer_port];
}

int SocketOf(const std::string& peer) {
  uint16_t port = 0;
  std::from_chars(peer.data() + (peer.rfind(':') + 1), peer.data() + peer.size(), port);
  return SocketOfPort(port);
}

// While a socket is corked, the kernel sends full segments only.
void SetCork(int fd, int on) {
  if (fd != 0) (void)setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
}

}  // namespace

void NoteSocket(int fd) {
  static_assert(offsetof(sockaddr_in6, sin6_port) == offsetof(sockaddr_in, sin_port));
  sockaddr_in6 peer = {};
  socklen_t size = sizeof peer;
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) == 0)
    SocketOfPort(ntohs(peer.sin6_port)) = fd;
}

void ResponseBatch::Add(const std::string& peer, Task send) {
  if (waiting_.empty()) loop_->Post([self = shared_from_this()] { self->Flush(); });
  waiting_[peer].push_back(std::move(send));
}

void ResponseBatch::NoteWrite(const std::string& peer) {
  if (writes_.empty()) loop_->Post([self = shared_from_this()] { self->Flush(); });
  int fd = SocketOf(peer);
  if (++writes_[fd] == 2) SetCork(fd, 1);
}

void ResponseBatch::Flush() {
  for (auto [fd, writes] : std::exchange(writes_, {})) {
    if (writes > 1) SetCork(fd, 0);
  }
  for (auto& [peer, sends] : std::exchange(waiting_, {})) {
    int fd = sends.size() > 1 ? SocketOf(peer) : 0;
    SetCork(fd, 1);
    for (Task& send : sends) send();
    SetCork(fd, 0);
  }
}

}  // namespace kvd::service
