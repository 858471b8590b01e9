#include "server/etcd/gateway/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>

#include <utility>

namespace kvd::etcd {
namespace {

// For the TLS handshake and the first request; and for each later one, with the pause before it.
constexpr std::chrono::seconds kFirstRequestMax(60);
constexpr std::chrono::seconds kIdleMax(300);
// A client that takes no byte of a response for so long is cut off.
constexpr std::chrono::seconds kSendStallMax(60);
constexpr std::chrono::seconds kLingerMax(2);
// A store that can't read within this time is unhealthy.
constexpr std::chrono::seconds kHealthCheckMax(2);
// One connection sends at most about this much before the others have their turn.
constexpr size_t kTurnBytes = 1 << 20;

// A watch may be silent for days. TCP's probes find a client whose machine has vanished, in 50 s.
void ProbeWhenSilent(int fd) {
  auto set = [fd](int level, int name, int value) {
    setsockopt(fd, level, name, &value, sizeof value);
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 30);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
  set(IPPROTO_TCP, TCP_KEEPCNT, 4);
}

}  // namespace

HttpConnection::HttpConnection(int fd, const service::PortSecurity* security, Loop* loop,
                               CallServer* server, const std::function<std::string()>* metrics,
                               std::function<void()> wake)
    : security_(security),
      loop_(loop),
      server_(server),
      metrics_(metrics),
      wake_(std::move(wake)),
      socket_(fd, security) {
  ProbeWhenSilent(fd);
}

HttpConnection::~HttpConnection() {
  if (bridge_ != nullptr) bridge_->Cancel();
}

uint32_t HttpConnection::awaited() const {
  if (!output_.empty() || socket_.wants_write()) return EPOLLOUT;
  return state_ == State::kCalling ? EPOLLRDHUP : EPOLLIN;
}

bool HttpConnection::Proceed(uint32_t events) {
  if ((events & (EPOLLERR | EPOLLRDHUP)) != 0) return false;
  if (state_ == State::kCalling && (events & EPOLLHUP) != 0) return false;
  bool reads = state_ == State::kReading || state_ == State::kClosing;
  if (reads && output_.empty() && input_.empty() && !Receive()) return false;
  if (state_ == State::kCalling && output_.empty()) TakeOutput();
  while (true) {
    if (state_ == State::kReading) ParseInput();
    if (!Flush()) return false;
    if (!output_.empty() || state_ != State::kAnswered) return true;
    Enter(framing_.keep_alive ? State::kReading : State::kClosing);
    if (state_ == State::kClosing) {
      input_.clear();
      return socket_.EndSending();
    }
  }
}

bool HttpConnection::CheckTime(Clock::time_point now) {
  if (!output_.empty()) return now - progress_at_ < kSendStallMax;
  Clock::duration spent = now - entered_at_;
  if (state_ == State::kReading) return spent < (has_served_ ? kIdleMax : kFirstRequestMax);
  if (state_ == State::kClosing) return spent < kLingerMax;
  if (!checks_health_ || spent < kHealthCheckMax) return true;
  std::exchange(bridge_, nullptr)->Cancel();
  AnswerCall(absl::DeadlineExceededError(""));
  return true;
}

bool HttpConnection::Receive() {
  char buffer[service::HttpSocket::kReceiveBytes];
  std::optional<size_t> size = socket_.Receive(buffer);
  if (!size) return false;
  if (*size > 0) progress_at_ = Clock::now();
  if (state_ == State::kReading) input_.assign(buffer, *size);
  return true;
}

void HttpConnection::ParseInput() {
  absl::StatusOr<size_t> used = reader_.Read(input_);
  if (!used.ok()) {
    framing_ = {};
    return Refuse(used.status());
  }
  input_.erase(0, *used);
  if (reader_.complete()) {
    has_served_ = true;
    Route(reader_.Take());
  } else if (reader_.TakeExpectation()) {
    output_ += "HTTP/1.1 100 Continue\r\n\r\n";
  }
}

bool HttpConnection::Flush() {
  if (output_.empty()) return true;
  for (size_t turn = 0; sent_bytes_ < output_.size();) {
    if (turn >= kTurnBytes) return true;
    std::optional<size_t> size =
        socket_.Send(std::string_view(output_).substr(sent_bytes_, kTurnBytes));
    if (!size) return false;
    if (*size == 0) return true;
    sent_bytes_ += *size;
    turn += *size;
    progress_at_ = Clock::now();
  }
  std::string().swap(output_);
  sent_bytes_ = 0;
  if (state_ == State::kCalling) {
    bridge_->MarkSent();
    TakeOutput();  // responses that arrived meanwhile wake nobody a second time
  }
  return true;
}

void HttpConnection::Enter(State state) {
  state_ = state;
  entered_at_ = progress_at_ = Clock::now();
}

}  // namespace kvd::etcd
