#include "server/grpc/transport/read_budget.h"

#include <arpa/inet.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <string>

#include "gtest/gtest.h"

namespace kvd::service {
namespace {

// Has one TCP connection on loopback, whose sender is always ahead of its reader.
class ReadBudgetTest : public testing::Test {
 protected:
  static constexpr int kPieceBytes = 4 << 10;

  void Connect(int flags) {
    sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    auto* any = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    ASSERT_EQ(bind(listening_, any, size), 0);
    ASSERT_EQ(listen(listening_, 1), 0);
    ASSERT_EQ(getsockname(listening_, any, &size), 0);
    ASSERT_EQ(connect(client_, any, size), 0);
    server_ = accept4(listening_, any, &size, flags);
    epoll_event event = {.events = EPOLLIN | EPOLLET};
    ASSERT_EQ(epoll_ctl(poller_, EPOLL_CTL_ADD, server_, &event), 0);
  }
  void TearDown() override {
    for (int fd : {listening_, client_, server_, poller_}) close(fd);
  }

  bool TakeEvent(int millis = 0) const {
    epoll_event event;
    return epoll_wait(poller_, &event, 1, millis) == 1;
  }
  void Send() {
    ASSERT_EQ(write(client_, piece_.data(), kPieceBytes), kPieceBytes);
    for (int unread = 0; unread < kPieceBytes; ioctl(server_, FIONREAD, &unread))
      ASSERT_TRUE(TakeEvent(60'000));
  }
  ssize_t Receive() {
    iovec buffer = {piece_.data(), piece_.size()};
    msghdr message = {.msg_iov = &buffer, .msg_iovlen = 1};
    return budget_.Receive(server_, &message);
  }
  void UseBudget() {
    for (size_t bytes = 0; bytes < ReadBudget::kBytes; bytes += kPieceBytes) {
      Send();
      ASSERT_EQ(Receive(), kPieceBytes);
    }
    Send();
  }

  const int listening_ = socket(AF_INET, SOCK_STREAM, 0);
  const int client_ = socket(AF_INET, SOCK_STREAM, 0);
  const int poller_ = epoll_create1(0);
  int server_ = -1;
  std::string piece_ = std::string(kPieceBytes, 'x');
  ReadBudget budget_;
};

TEST_F(ReadBudgetTest, EachRefusalIsFollowedByAnEvent) {
  Connect(SOCK_NONBLOCK);
  UseBudget();
  for (int i = 0; i < 2; ++i) {
    TakeEvent();
    ASSERT_EQ(Receive(), -1);
    EXPECT_EQ(errno, EAGAIN);
    EXPECT_TRUE(TakeEvent());
  }
  EXPECT_EQ(Receive(), kPieceBytes);
}

TEST_F(ReadBudgetTest, ABlockingSocketIsNeverRefused) {
  Connect(0);
  UseBudget();
  EXPECT_EQ(Receive(), kPieceBytes);
}

}  // namespace
}  // namespace kvd::service
