// Bounds the bytes that a thread reads from one connection before it polls the others.
//
// gRPC reads, decrypts and parses a connection until its socket is empty. A client that sends
// faster would hold the loop for seconds: no heartbeat would leave, and admission would see no
// request. gRPC has no option for this, so `kvd` passes the recvmsg calls of its loops through this
// class.
#pragma once

#include <sys/socket.h>

#include <cstddef>

namespace kvd::service {

// One for each thread.
class ReadBudget {
 public:
  static constexpr size_t kBytes = 256 << 10;

  // As recvmsg. After kBytes from the same non-blocking TCP socket, it fails with EAGAIN, and the
  // socket reports a new event to its pollers. Without that event from the kernel, it never does.
  ssize_t Receive(int fd, msghdr* message);

 private:
  int fd_ = -1;
  size_t bytes_ = 0;
  bool refused_ = false;  // the previous call
};

// As recvmsg, with a budget on the thread of a loop.
ssize_t ReceiveMessage(int fd, msghdr* message, int flags);

}  // namespace kvd::service
