// The HTTP server through raw sockets: parsing, responses, streams, limits and timeouts.
#include "server/http/http_server.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <future>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/http/http_pages.h"
#include "server/http/listening_sockets.h"

namespace kvd::service {
namespace {

using std::chrono::milliseconds;
using testing::HasSubstr;
using testing::StartsWith;

// The requests in `bytes`, read in pieces of at most `piece_bytes`.
std::string ReadRequests(std::string_view bytes, size_t piece_bytes = SIZE_MAX) {
  HttpRequestReader reader(100);
  std::string seen;
  while (true) {
    auto progress = reader.Parse();
    if (!progress.ok()) return seen + absl::StatusCodeToString(progress.status().code());
    if (*progress == HttpRequestReader::Progress::kComplete) {
      HttpRequest request = reader.Take();
      seen += request.path + " ";
      for (const auto& [name, value] : request.fields) seen += name == "x" ? value : "";
      seen += " " + request.body + ";";
      continue;
    }
    if (bytes.empty()) return seen;
    reader.Append(bytes.substr(0, piece_bytes));
    bytes.remove_prefix(std::min(piece_bytes, bytes.size()));
  }
}

constexpr char kChunked[] = "POST /c HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";

TEST(HttpRequestReader, PiecesDoNotMatter) {
  const std::string all =
      absl::StrCat("POST /a?b HTTP/1.1\r\nEmpty:\r\nX: t \r\nContent-Length: 3\r\n\r\n{\n}",
                   kChunked, "1\r\n{\r\n1\r\n}\r\n0\r\nA: b\r\n\r\n", kChunked, "0\r\n\r\n",
                   "\r\nGET http://h:1/d HTTP/1.0\nx: u\n\n", "GET /e HTTP/1.1\r\n\r\n");
  for (size_t piece_bytes = 1; piece_bytes <= all.size(); ++piece_bytes)
    ASSERT_EQ(ReadRequests(all, piece_bytes), "/a t {\n};/c  {};/c  ;/d u ;/e  ;") << piece_bytes;
  std::mt19937 random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string corrupt = all;
    for (int n = 0; n < 3; ++n) {
      char other = all[random() % all.size()];
      corrupt[random() % all.size()] = random() % 2 == 0 ? other : static_cast<char>(random());
    }
    ReadRequests(corrupt, 1 + random() % all.size());
  }
}

TEST(HttpRequestReader, RejectsMalformedRequests) {
  for (const char* bytes :
       {"GET /\r\n\r\n", "PRI * HTTP/2.0\r\n\r\n", "GET x HTTP/1.1\n\n", " / HTTP/1.1\r\n\r\n",
        "\x16\x03\x01\n\n", "POST / HTTP/1.1\r\nTransfer-Encoding: gzip\r\n\r\n",
        "POST / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        "POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"})
    EXPECT_EQ(ReadRequests(bytes), "INVALID_ARGUMENT") << bytes;
}

TEST(HttpRequestReader, EveryPartOfARequestIsBounded) {
  const std::string filler(kHttpHeaderBytesMax + 1, '0');
  std::string fields;
  while (fields.size() <= kHttpHeaderBytesMax) fields += "a: b\r\n";
  for (const std::string& bytes :
       {"GET /" + filler, "GET / HTTP/1.1\r\n" + fields + "\r\n", kChunked + ("0\r\n" + fields),
        kChunked + std::string("65\r\n"),
        std::string("POST / HTTP/1.1\r\nContent-Length: 101\r\n\r\nbody")}) {
    for (size_t piece_bytes : {1, 7, 1'000, 100'000})
      EXPECT_EQ(ReadRequests(bytes, piece_bytes), "RESOURCE_EXHAUSTED") << bytes.substr(0, 70);
  }
  // Later versions of Beast have their own limit for chunk extensions.
  EXPECT_THAT(ReadRequests(kChunked + ("1;" + filler)),
              testing::AnyOf("RESOURCE_EXHAUSTED", "INVALID_ARGUMENT"));
}

// /stream is a stream of `parts` that never ends by itself; /late responds at its deadline. Other
// paths echo the request body.
class TestHandler : public HttpHandler {
 public:
  struct Shared {
    std::string part = "part";
    std::atomic<int> parts = 0;      // left to write; negative ends the stream
    std::atomic<bool> held = false;  // delays the header
    std::promise<Wake> wake;
    std::promise<void> destroyed;
  };

  explicit TestHandler(Shared* shared) : shared_(shared) {}

  Result Handle(const HttpRequest& request, const Wake& wake) override {
    if (request.path == "/late") return std::make_unique<Late>();
    if (request.path != "/stream") return HttpResponse{.body = request.body};
    shared_->wake.set_value(wake);
    return std::make_unique<Stream>(shared_);
  }
  HttpResponse Reject(const absl::Status& /*error*/) override { return {.code = 400}; }

 private:
  struct Late : HttpTask {
    void Resume(HttpWriter* writer) override {
      if (HttpClock::now() >= at) writer->Respond({.body = "late"});
    }
    HttpClock::time_point deadline() const override { return at; }
    const HttpClock::time_point at = HttpClock::now() + milliseconds(20);
  };
  struct Stream : HttpTask {
    explicit Stream(Shared* shared) : shared(shared) {}
    ~Stream() override { shared->destroyed.set_value(); }
    void Resume(HttpWriter* writer) override {
      if (shared->held) return;
      if (!std::exchange(started, true)) writer->StartStream(200, "text/plain");
      if (shared->parts < 0) return writer->EndStream();
      if (shared->parts == 0) return;
      --shared->parts;
      writer->WriteStream(shared->part);
    }
    Shared* const shared;
    bool started = false;
  };

  Shared* const shared_;
};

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
  }
  void Start(const HttpLimits& limits) {
    auto sockets = ListenOn(absl::StrCat("127.0.0.1:", port_));
    ASSERT_TRUE(sockets.ok()) << sockets.status();
    server_ = HttpServer::Start("http", {}, limits, *sockets).value();
  }
  void ServePages() {
    HttpPages::Pages pages;
    pages["/a"] = [](const HttpPeer&) { return HttpResponse{200, "text/plain", "first\n"}; };
    pages["/large"] = [](const HttpPeer&) {
      return HttpResponse{200, "text/plain", std::string(20 << 20, 'x')};
    };
    server_->Serve(std::make_unique<HttpPages>(std::move(pages)));
  }
  void ServeTasks(HttpLimits limits = {}) {
    limits.body_bytes_max = 1 << 20;
    Start(limits);
    server_->Serve(std::make_unique<TestHandler>(&shared_));
  }
  bool StreamIsDestroyed() {
    return shared_.destroyed.get_future().wait_for(std::chrono::seconds(60)) ==
           std::future_status::ready;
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
  static std::string ReadThrough(int fd, std::string_view end) {
    std::string all;
    for (char byte; !all.ends_with(end) && recv(fd, &byte, 1, 0) == 1;) all += byte;
    return all;
  }
  std::string Ask(const std::string& text) const { return ReadAll(Connect(text)); }

  int port_ = 0;
  TestHandler::Shared shared_;
  std::unique_ptr<HttpServer> server_;
};

TEST_F(HttpServerTest, AnswersWhatThereIsAndNamesItOtherwise) {
  Start(HttpPages::kLimits);
  ServePages();
  EXPECT_EQ(Ask("GET /a HTTP/1.1\r\nHost: h\r\n\r\n"),
            "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n"
            "Connection: close\r\n\r\nfirst\n");
  EXPECT_THAT(Ask("HEAD /a HTTP/1.1\r\n\r\n"), testing::EndsWith("\r\n\r\n"));
  std::string none = Ask("GET /b HTTP/1.1\r\n\r\n");
  EXPECT_THAT(none, StartsWith("HTTP/1.1 404 Not Found"));
  EXPECT_THAT(none, HasSubstr("Page not found. Available pages: /a /large\n"));
  EXPECT_THAT(Ask("no request\r\n\r\n"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(Ask("GET /a HTTP/1.1\r\nx: " + std::string(kHttpHeaderBytesMax, 'x')),
              StartsWith("HTTP/1.1 400"));
}

TEST_F(HttpServerTest, SilentAndSlowClientsHoldUpNobody) {
  Start(HttpPages::kLimits);
  ServePages();
  std::vector<int> open;
  open.reserve(50);
  for (int i = 0; i < 30; ++i) open.push_back(Connect(i % 2 == 0 ? "GET /a" : ""));
  for (int i = 0; i < 20; ++i) open.push_back(Connect("GET /large HTTP/1.1\r\n\r\n"));
  EXPECT_THAT(Ask("GET /a HTTP/1.1\r\n\r\n"), HasSubstr("first"));
  for (int fd : open) close(fd);
  EXPECT_EQ(Ask("GET /large HTTP/1.1\r\n\r\n").size() >> 20, 20u);
}

TEST_F(HttpServerTest, TurnsClientsAwayUntilItServes) {
  Start(HttpPages::kLimits);
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in at = Loopback(port_);
  char byte;
  // The kernel reports a reset once, to the first call that returns after it.
  EXPECT_TRUE(connect(fd, reinterpret_cast<sockaddr*>(&at), sizeof at) == -1 ||
              recv(fd, &byte, 1, 0) == -1);
  EXPECT_EQ(errno, ECONNRESET);
  close(fd);
  ServePages();
  EXPECT_THAT(Ask("GET /a HTTP/1.1\r\n\r\n"), HasSubstr("first"));
}

TEST_F(HttpServerTest, OnlyTheTransferCodingChunkedIsAccepted) {
  ServeTasks();
  auto post = [this](const std::string& fields) {
    return Ask("POST / HTTP/1.1\r\nConnection: close\r\n" + fields + "\r\n4\r\necho\r\n0\r\n\r\n");
  };
  EXPECT_THAT(post("Transfer-Encoding: Chunked\r\n"), testing::EndsWith("echo"));
  for (const char* fields : {"Transfer-Encoding: gzip, chunked\r\n", "Transfer-Encoding: gzip\r\n",
                             "Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n"})
    EXPECT_THAT(post(fields), StartsWith("HTTP/1.1 400")) << fields;
}

TEST_F(HttpServerTest, PipelinedRequestsAreServedInOrderUntilTheIdleTimeout) {
  ServeTasks({.next_request_timeout = milliseconds(50)});
  EXPECT_THAT(Ask("GET /late HTTP/1.1\r\n\r\nPOST / HTTP/1.1\r\nContent-Length: 4\r\n\r\necho"),
              testing::MatchesRegex("HTTP/1.1 200.*lateHTTP/1.1 200.*echo"));
}

TEST_F(HttpServerTest, AStreamContinuesAfterAWakeUp) {
  ServeTasks();
  shared_.parts = 2;
  int fd = Connect("GET /stream HTTP/1.1\r\nConnection: close\r\n\r\n");
  HttpHandler::Wake wake = shared_.wake.get_future().get();
  while (shared_.parts > 0) std::this_thread::yield();
  shared_.parts = -1;
  wake();
  EXPECT_THAT(ReadAll(fd), testing::EndsWith("\r\n\r\n4\r\npart\r\n4\r\npart\r\n0\r\n\r\n"));
  server_.reset();
  wake();
}

TEST_F(HttpServerTest, ADisconnectCancelsTheTaskEvenBehindUnreadInput) {
  ServeTasks();
  int fd = Connect("GET /stream HTTP/1.1\r\n\r\n" + std::string(3 * kHttpHeaderBytesMax, 'x'));
  ReadThrough(fd, "\r\n\r\n");  // closing a socket with unread input would reset it
  close(fd);
  EXPECT_TRUE(StreamIsDestroyed());
}

TEST_F(HttpServerTest, ADisconnectCancelsATaskThatHasSentNothing) {
  ServeTasks();
  shared_.held = true;
  close(Connect("GET /stream HTTP/1.1\r\n\r\n"));
  EXPECT_TRUE(StreamIsDestroyed());
}

TEST_F(HttpServerTest, AHalfClosedConnectionGetsAllResponses) {
  ServeTasks();
  int fd = Connect("GET /late HTTP/1.1\r\n\r\nGET /late HTTP/1.1\r\n\r\nGET /incomplete");
  shutdown(fd, SHUT_WR);
  EXPECT_THAT(ReadAll(fd), testing::MatchesRegex("HTTP/1.1 200.*lateHTTP/1.1 200.*late"));
}

TEST_F(HttpServerTest, ProbesLeaveTheResponseValid) {
  ServeTasks();
  shared_.held = true;
  int fd = Connect("GET /stream HTTP/1.1\r\n\r\n");
  shutdown(fd, SHUT_WR);
  HttpHandler::Wake wake = shared_.wake.get_future().get();
  std::string response = ReadThrough(fd, "H");
  shared_.held = false;
  wake();
  response += ReadThrough(fd, "\r\n\r\n0");
  shared_.parts = 1;
  wake();
  response += ReadThrough(fd, "part\r\n");
  EXPECT_THAT(response, testing::MatchesRegex("HTTP/1.1 200 OK.*\r\n\r\n0+4\r\npart\r\n"));
  close(fd);
  EXPECT_TRUE(StreamIsDestroyed());
}

TEST(DisconnectProbe, EndsEvenIfNoResetArrives) {
  auto run = [](DisconnectProbe::Position position) {
    DisconnectProbe probe(position, {});
    std::string sent;
    while (auto bytes = probe.Next(probe.due_at())) sent += *bytes;
    return absl::StrCat(sent, " ", probe.due_at().time_since_epoch() / std::chrono::seconds(1));
  };
  EXPECT_EQ(run(DisconnectProbe::Position::kBeforeHeader), "HTTP/1 63");
  EXPECT_EQ(run(DisconnectProbe::Position::kBeforeChunk), "000000 63");
  EXPECT_EQ(run(DisconnectProbe::Position::kInUnframedBody), " 7");
}

TEST_F(HttpServerTest, SmallWritesDoNotWaitForAnAck) {
  auto sockets = ListenOn(absl::StrCat("127.0.0.1:", port_)).value();
  server_ = HttpServer::Start("http", {}, {}).value();
  server_->Serve(std::make_unique<TestHandler>(&shared_));
  int client = Connect("GET /stream HTTP/1.1\r\n\r\n");
  pollfd listener = {sockets[0], POLLIN, 0};
  ASSERT_EQ(poll(&listener, 1, 60'000), 1);
  int accepted = accept4(listener.fd, nullptr, nullptr, SOCK_NONBLOCK);
  server_->Take(accepted);
  shared_.wake.get_future().wait();
  int no_delay = 0;
  socklen_t size = sizeof no_delay;
  EXPECT_EQ(getsockopt(accepted, IPPROTO_TCP, TCP_NODELAY, &no_delay, &size), 0);
  EXPECT_EQ(no_delay, 1);
  close(client);
  close(listener.fd);
}

TEST_F(HttpServerTest, AClientThatDoesNotReadPausesItsStreamAndIsDisconnected) {
  ServeTasks({.send_stall_timeout = milliseconds(100)});
  shared_.part.assign(1 << 20, 'x');
  shared_.parts = 1'000;
  int fd = Connect("GET /stream HTTP/1.1\r\n\r\n");
  EXPECT_TRUE(StreamIsDestroyed());
  EXPECT_GT(shared_.parts, 900);
  close(fd);
}

TEST_F(HttpServerTest, AFullBufferRefusesTheSlowestUpload) {
  ServeTasks({.buffered_bytes_max = 50'000});
  std::string begun = "POST / HTTP/1.1\r\nContent-Length: 50000\r\n\r\n" + std::string(40'000, 'x');
  pollfd both[] = {{Connect(begun), POLLIN, 0}, {Connect(begun), POLLIN, 0}};
  ASSERT_EQ(poll(both, 2, 60'000), 1);
  if (both[0].revents == 0) std::swap(both[0], both[1]);
  EXPECT_THAT(ReadThrough(both[0].fd, "again.\n"),
              testing::AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("Retry-After: 1"),
                             HasSubstr("limit of 50000 bytes")));
  for (const pollfd& one : both) close(one.fd);
}

TEST_F(HttpServerTest, StopEndsTheStreamOfATakenConnection) {
  ServeTasks();
  int pair[2];
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
  std::string_view request = "GET /stream HTTP/1.1\r\n\r\n";
  ASSERT_GT(send(pair[0], request.data(), request.size(), 0), 0);
  server_->Take(pair[1]);
  shared_.wake.get_future().wait();
  server_->Stop();
  EXPECT_TRUE(StreamIsDestroyed());
  close(pair[0]);
}

TEST_F(HttpServerTest, APortThatIsTakenIsSaidToBe) {
  Start({});
  auto second = ListenOn(absl::StrCat("127.0.0.1:", port_));
  EXPECT_THAT(std::string(second.status().message()), StartsWith("Address already in use; "));
  // Also where only one of a host's addresses is: the other program would get some of the clients.
  auto both = ListenOn(absl::StrCat("localhost:", port_));
  EXPECT_THAT(std::string(both.status().message()), StartsWith("Address already in use; "));
}

}  // namespace
}  // namespace kvd::service
