#include "server/grpc/transport/response_batch.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <utility>

#include "gtest/gtest.h"
#include "tests/inline_loop.h"

namespace kvd::service {
namespace {

class SteppedLoop : public InlineLoop {
 public:
  void Post(Task task) override { posted_.push_back(std::move(task)); }
  void Step() {
    for (Task& task : std::exchange(posted_, {})) task();
  }

 private:
  std::vector<Task> posted_;
};

// Has one TCP connection on loopback.
class ResponseBatchTest : public testing::Test {
 protected:
  void SetUp() override {
    sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    auto* any = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    ASSERT_EQ(bind(listening_, any, size), 0);
    ASSERT_EQ(listen(listening_, 1), 0);
    ASSERT_EQ(getsockname(listening_, any, &size), 0);
    ASSERT_EQ(connect(client_, any, size), 0);
    server_ = accept(listening_, any, &size);
    int on = 1;
    ASSERT_EQ(setsockopt(server_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
    NoteSocket(server_);
    peer_ = "ipv4:127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  void TearDown() override {
    for (int fd : {listening_, client_, server_}) close(fd);
  }

  bool Corked() const {
    int on = 0;
    socklen_t size = sizeof on;
    EXPECT_EQ(getsockopt(server_, IPPROTO_TCP, TCP_CORK, &on, &size), 0);
    return on != 0;
  }
  // A response that notes its name in `sent_`, and "+" behind it if the socket is corked then.
  void Add(const std::string& peer, const char* name) {
    batch_->Add(peer, [this, name] { sent_.append(name).append(Corked() ? "+" : ""); });
  }

  const int listening_ = socket(AF_INET, SOCK_STREAM, 0);
  const int client_ = socket(AF_INET, SOCK_STREAM, 0);
  int server_ = -1;
  std::string peer_, sent_;
  SteppedLoop loop_;
  const std::shared_ptr<ResponseBatch> batch_ = std::make_shared<ResponseBatch>(&loop_);
};

TEST_F(ResponseBatchTest, SeveralResponsesLeaveTogetherAndInOrder) {
  Add(peer_, "a");
  Add(peer_, "b");
  EXPECT_EQ(sent_, "");
  loop_.Step();
  EXPECT_EQ(sent_, "a+b+");
  EXPECT_FALSE(Corked());
}

TEST_F(ResponseBatchTest, OneResponseNeedsNoCork) {
  Add(peer_, "a");
  loop_.Step();
  Add(peer_, "b");
  loop_.Step();
  EXPECT_EQ(sent_, "ab");
}

TEST_F(ResponseBatchTest, AnUnknownPeerIsAnswered) {
  Add("unix:", "a");
  Add("unix:", "b");
  loop_.Step();
  EXPECT_EQ(sent_, "ab");
}

TEST_F(ResponseBatchTest, AFlushSendsEachResponseOnce) {
  Add(peer_, "a");
  batch_->Flush();
  EXPECT_EQ(sent_, "a");
  Add(peer_, "b");
  loop_.Step();
  EXPECT_EQ(sent_, "ab");
}

}  // namespace
}  // namespace kvd::service
