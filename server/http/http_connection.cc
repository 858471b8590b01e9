#include "server/http/http_connection.h"

#include <algorithm>
#include <utility>

namespace kvd::service {
namespace {

// One connection sends at most this much before the others get their turn.
constexpr size_t kWriteBytesMax = 1 << 20;
// Without a pending read, a disconnect can only be detected by polling.
constexpr std::chrono::seconds kHangUpPollInterval(1);

}  // namespace

void HttpConnection::Advance() {
  if (closed()) return;
  if (output_.empty()) ProduceOutput();
  if (input_ended_ && (output_.empty() || state_ == State::kRunning)) return Close();
  if (!output_.empty()) {
    Write();
  } else if (!InputIsFull()) {
    Read();  // while a task runs, this detects a disconnect
  }
  HttpClock::time_point at = Deadline();
  if (InputIsFull()) at = std::min(at, HttpClock::now() + kHangUpPollInterval);
  socket_->SetTimer(at, [self = shared_from_this()] { self->OnTimer(); });
  context_->on_change(this);
}

void HttpConnection::Close() {
  if (closed()) return;
  Enter(State::kClosed);
  task_.reset();
  socket_->Close();
  context_->on_change(this);
}

void HttpConnection::ProduceOutput() {
  do {
    if (state_ == State::kResponded) {
      task_.reset();
      Enter(framing_.keep_alive ? State::kReading : State::kLingering);
      if (state_ == State::kLingering) socket_->EndSending([self = shared_from_this()] {});
    }
    if (state_ == State::kReading) ParseRequest();
    if (state_ == State::kRunning) task_->Resume(this);
  } while (state_ == State::kResponded && output_.empty());
  if (!output_.empty()) progress_at_ = HttpClock::now();
}

void HttpConnection::ParseRequest() {
  using Progress = HttpRequestReader::Progress;
  absl::StatusOr<Progress> progress = reader_.Parse();
  if (!progress.ok()) {
    framing_ = {};
    Respond(context_->handler->Reject(progress.status()));
  } else if (*progress == Progress::kExpectsContinue) {
    output_ = "HTTP/1.1 100 Continue\r\n\r\n";
  } else if (*progress == Progress::kComplete) {
    first_request_ = false;
    framing_ = reader_.framing();
    Dispatch(reader_.Take());
  }
}

void HttpConnection::Dispatch(HttpRequest request) {
  request.peer = socket_->Peer();
  request.peer.label = label_;
  const PortSecurity& security = context_->security;
  request.peer.lacks_certificate =
      !security.plain && !security.anonymous && !request.peer.certified_name;
  if (!request.peer.tls && !security.plain)
    return Respond({400, kHttpTextType, "This port requires HTTPS.\n"});
  auto wake = [weak_loop = std::weak_ptr(context_->loop), weak_self = weak_from_this()] {
    std::shared_ptr<HttpLoop> loop = weak_loop.lock();
    if (loop == nullptr) return;
    loop->Post([weak_self] {
      if (auto self = weak_self.lock()) self->Advance();
    });
  };
  HttpHandler::Result result = context_->handler->Handle(request, wake);
  if (const auto* response = std::get_if<HttpResponse>(&result)) {
    if (response->code == 403 && security.on_refusal) security.on_refusal(request, *response);
    return Respond(*response);
  }
  task_ = std::get<std::unique_ptr<HttpTask>>(std::move(result));
  Enter(State::kRunning);
}

void HttpConnection::Respond(const HttpResponse& response) {
  if (response.close) framing_.keep_alive = false;
  output_ += FormatHttpHeader(response.code, response.content_type, response.body.size(), framing_,
                              response.fields);
  if (!framing_.header_only) output_ += response.body;
  Enter(State::kResponded);
}

void HttpConnection::StartStream(int code, const std::string& content_type) {
  output_ += FormatHttpHeader(code, content_type, std::nullopt, framing_);
}

void HttpConnection::WriteStream(std::string_view bytes) {
  if (!bytes.empty()) output_ += FormatHttpChunk(bytes, framing_);
}

void HttpConnection::EndStream() {
  output_ += FormatHttpChunk("", framing_);
  Enter(State::kResponded);
}

void HttpConnection::Read() {
  if (std::exchange(reading_, true)) return;
  socket_->Read([this, self = shared_from_this()](size_t bytes) {
    reading_ = false;
    input_ended_ = bytes == 0;
    if (state_ == State::kReading) progress_at_ = HttpClock::now();
    if (state_ != State::kLingering) reader_.Append({socket_->received(), bytes});
    Advance();
  });
}

void HttpConnection::Write() {
  if (std::exchange(writing_, true)) return;
  std::string_view unsent = std::string_view(output_).substr(sent_bytes_, kWriteBytesMax);
  socket_->Write(unsent, [this, self = shared_from_this()](size_t bytes) {
    writing_ = false;
    if (bytes == 0) return Close();
    progress_at_ = HttpClock::now();
    sent_bytes_ += bytes;
    if (sent_bytes_ == output_.size()) {
      std::string().swap(output_);
      sent_bytes_ = 0;
    }
    Advance();
  });
}

void HttpConnection::OnTimer() {
  if (closed()) return;
  bool awaits_task = state_ == State::kRunning && output_.empty();
  if (awaits_task ? socket_->HasHungUp() : HttpClock::now() >= Deadline()) return Close();
  Advance();
}

HttpClock::time_point HttpConnection::Deadline() const {
  const HttpLimits& limits = context_->limits;
  if (!output_.empty()) {
    auto stalled_at = progress_at_ + limits.send_stall_timeout;
    if (state_ != State::kResponded) return stalled_at;
    return std::min(stalled_at, entered_at_ + limits.send_timeout);
  }
  if (state_ == State::kRunning) return task_->deadline();
  if (state_ == State::kLingering) return entered_at_ + limits.linger_timeout;
  return entered_at_ +
         (first_request_ ? limits.first_request_timeout : limits.next_request_timeout);
}

bool HttpConnection::InputIsFull() const {
  return state_ == State::kRunning && reader_.unparsed_bytes() >= kHttpHeaderBytesMax;
}

void HttpConnection::Enter(State state) {
  state_ = state;
  entered_at_ = progress_at_ = HttpClock::now();
}

}  // namespace kvd::service
