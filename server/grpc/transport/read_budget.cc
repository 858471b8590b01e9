#include "server/grpc/transport/read_budget.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "proto/foundation/runtime/grpc/cq_loop.h"

namespace kvd::service {
namespace {

// Setting the low-water mark of a socket with unread data wakes its pollers, from Linux 4.18 on. An
// edge-triggered poller would hang without that event, so a private one confirms it.
bool RepeatReadableEvent(int fd) {
  if ((fcntl(fd, F_GETFL) & O_NONBLOCK) == 0) return false;
  int poller = epoll_create1(EPOLL_CLOEXEC);
  if (poller < 0) return false;
  epoll_event event = {.events = EPOLLIN | EPOLLET, .data = {}};
  int mark = 1;
  bool repeated = epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event) == 0 &&
                  epoll_wait(poller, &event, 1, 0) == 1 &&
                  setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &mark, sizeof mark) == 0 &&
                  epoll_wait(poller, &event, 1, 0) == 1;
  close(poller);
  return repeated;
}

}  // namespace

ssize_t ReceiveMessage(int fd, msghdr* message, int flags) {
  thread_local ReadBudget budget;
  return CqLoop::Current() != nullptr && flags == 0 ? budget.Receive(fd, message)
                                                    : syscall(SYS_recvmsg, fd, message, flags);
}

ssize_t ReadBudget::Receive(int fd, msghdr* message) {
  if (std::exchange(fd_, fd) != fd) {
    bytes_ = 0;
    refused_ = false;
  }
  if (bytes_ >= kBytes) {
    bool refuses = RepeatReadableEvent(fd);
    // After the first EAGAIN, gRPC parses the bytes that it has, and reads again without polling.
    refused_ = refuses && !refused_;
    if (!refused_) bytes_ = 0;
    if (refuses) {
      errno = EAGAIN;
      return -1;
    }
  }
  size_t buffers = 0;
  for (size_t room = 0; buffers < message->msg_iovlen && room < kBytes; ++buffers)
    room += message->msg_iov[buffers].iov_len;
  auto all_buffers = std::exchange(message->msg_iovlen, buffers);
  ssize_t received = syscall(SYS_recvmsg, fd, message, 0);
  message->msg_iovlen = all_buffers;
  if (received > 0) bytes_ += static_cast<size_t>(received);
  return received;
}

}  // namespace kvd::service
