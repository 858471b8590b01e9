// The HTTP endpoint by raw sockets: what it answers, and that nobody holds it up.
#include "server/http/http_server.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <future>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/http/listening_sockets.h"

namespace kvd::service {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

TEST(HttpMessage, RequestsAreRead) {
  EXPECT_FALSE(IsWholeHead("GET / HTTP/1.1\r\nHost: a\r\n"));
  EXPECT_TRUE(IsWholeHead("GET / HTTP/1.1\r\nHost: a\r\n\r\n"));
  EXPECT_EQ(ParseHttpRequest("GET /metrics?a=b HTTP/1.1\r\n\r\n")->path, "/metrics");
  EXPECT_EQ(ParseHttpRequest("GET http://h:1/healthz HTTP/1.0\r\n\r\n")->path, "/healthz");
  EXPECT_TRUE(ParseHttpRequest("HEAD / HTTP/1.1\r\n\r\n")->head_only);
  for (const char* none : {"\r\n\r\n", "GET /\r\n\r\n", "PRI * HTTP/2.0\r\n\r\n",
                           "GET x HTTP/1.1\n\n", " / HTTP/1.1\r\n\r\n", "\x16\x03\x01\n\n"})
    EXPECT_FALSE(ParseHttpRequest(none).has_value()) << none;
}

class HttpServerTest : public testing::Test {
 protected:
  void SetUp() override {
    // A port that nobody has.
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in at = Loopback(0);
    socklen_t size = sizeof at;
    ASSERT_EQ(bind(fd, reinterpret_cast<sockaddr*>(&at), sizeof at), 0);
    ASSERT_EQ(getsockname(fd, reinterpret_cast<sockaddr*>(&at), &size), 0);
    close(fd);
    port_ = ntohs(at.sin_port);
    auto server = HttpServer::Bind(absl::StrCat("127.0.0.1:", port_));
    ASSERT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
  }
  void Serve() {
    server_->Serve({{"/a",
                     [] {
                       return HttpResponse{200, "text/plain", "first\n"};
                     }},
                    {"/large", [] {
                       return HttpResponse{200, "text/plain", std::string(20 << 20, 'x')};
                     }}});
  }
  static sockaddr_in Loopback(int port) {
    sockaddr_in at = {};
    at.sin_family = AF_INET;
    at.sin_port = htons(static_cast<uint16_t>(port));
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return at;
  }
  int Connect(const std::string& text) const {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in at = Loopback(port_);
    EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&at), sizeof at), 0);
    EXPECT_EQ(send(fd, text.data(), text.size(), MSG_NOSIGNAL), static_cast<ssize_t>(text.size()));
    return fd;
  }
  // All until the server closes the connection.
  static std::string ReadAll(int fd) {
    std::string all;
    char buffer[65536];
    for (ssize_t size; (size = recv(fd, buffer, sizeof buffer, 0)) > 0;)
      all.append(buffer, static_cast<size_t>(size));
    close(fd);
    return all;
  }
  std::string Ask(const std::string& text) const { return ReadAll(Connect(text)); }

  int port_ = 0;
  std::unique_ptr<HttpServer> server_;
};

TEST_F(HttpServerTest, AnswersWhatThereIsAndNamesItOtherwise) {
  Serve();
  EXPECT_EQ(Ask("GET /a HTTP/1.1\r\nHost: h\r\n\r\n"),
            "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n"
            "Connection: close\r\n\r\nfirst\n");
  EXPECT_THAT(Ask("HEAD /a HTTP/1.1\r\n\r\n"), testing::EndsWith("\r\n\r\n"));
  std::string none = Ask("GET /b HTTP/1.1\r\n\r\n");
  EXPECT_THAT(none, StartsWith("HTTP/1.1 404 Not Found"));
  EXPECT_THAT(none, HasSubstr("There is nothing here. Try: /a /large\n"));
  EXPECT_THAT(Ask("no request\r\n\r\n"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(Ask("GET /a HTTP/1.1\r\nx: " + std::string(kHttpHeadBytesMax, 'x')),
              StartsWith("HTTP/1.1 400"));
}

TEST_F(HttpServerTest, SilentAndSlowClientsHoldUpNobody) {
  Serve();
  std::vector<int> open;
  open.reserve(50);
  for (int i = 0; i < 30; ++i) open.push_back(Connect(i % 2 == 0 ? "GET /a" : ""));
  for (int i = 0; i < 20; ++i) open.push_back(Connect("GET /large HTTP/1.1\r\n\r\n"));
  EXPECT_THAT(Ask("GET /a HTTP/1.1\r\n\r\n"), HasSubstr("first"));
  for (int fd : open) close(fd);
  EXPECT_EQ(Ask("GET /large HTTP/1.1\r\n\r\n").size() >> 20, 20u);
}

TEST_F(HttpServerTest, TurnsClientsAwayUntilItServes) {
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in at = Loopback(port_);
  char byte;
  // The kernel reports a reset once, to the first call that returns after it.
  EXPECT_TRUE(connect(fd, reinterpret_cast<sockaddr*>(&at), sizeof at) == -1 ||
              recv(fd, &byte, 1, 0) == -1);
  EXPECT_EQ(errno, ECONNRESET);
  close(fd);
  Serve();
  EXPECT_THAT(Ask("GET /a HTTP/1.1\r\n\r\n"), HasSubstr("first"));
}

TEST_F(HttpServerTest, APortThatIsTakenIsSaidToBe) {
  auto second = HttpServer::Bind(absl::StrCat("127.0.0.1:", port_));
  EXPECT_THAT(std::string(second.status().message()), StartsWith("Address already in use; "));
  // Also where only one of a host's addresses is: the other program would get some of the clients.
  auto both = ListenOn(absl::StrCat("localhost:", port_));
  EXPECT_THAT(std::string(both.status().message()), StartsWith("Address already in use; "));
}

}  // namespace
}  // namespace kvd::service
