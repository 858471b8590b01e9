#include "server/http/http_connection.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kvd::service {
namespace {

// One connection sends at most this much before the others get their turn.
constexpr size_t kWriteBytesMax = 1 << 20;
// Without a pending read, a disconnect can only be detected by polling.
constexpr std::chrono::seconds kHangUpPollInterval(1);
// A client that awaits its response half-closes right after the request. A later FIN is probably a
// disconnect, and is probed at once.
constexpr std::chrono::milliseconds kPromptHalfClose(20);
// Bounds the extension of the timeout for a body that has stopped arriving.
constexpr std::chrono::seconds kBodyPauseMax(10);

}  // namespace

void HttpConnection::Advance() {
  if (closed()) return;
  if (output_.empty()) ProduceOutput();
  if (closed()) return;
  if (input_ended_ && output_.empty() && state_ != State::kRunning) return Close();
  if (half_closed_ && AwaitsTask() && !ProbeClient()) return Close();
  if (!output_.empty()) {
    Write();
  } else if (!input_ended_ && !InputIsFull()) {
    Read();  // while a task runs, this detects a disconnect
  }
  HttpClock::time_point at = Deadline();
  if (InputIsFull()) at = std::min(at, HttpClock::now() + kHangUpPollInterval);
  if (probe_ && AwaitsTask()) at = std::min(at, probe_->due_at());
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

void HttpConnection::Shed() {
  if (state_ != State::kReading || !output_.empty() || reader_.body_bytes().value_or(0) == 0)
    return Close();
  reader_.Discard();
  framing_ = {};
  Respond({.code = 503,
           .content_type = kHttpTextType,
           .body = absl::StrCat(
               "The requests and responses in transit exceed this port's limit of ",
               context_->limits.buffered_bytes_max, " bytes. Send this request again.\n"),
           .fields = {{"Retry-After", "1"}}});
  Advance();
}

void HttpConnection::ProduceOutput() {
  do {
    if (state_ == State::kResponded) {
      task_.reset();
      Enter(framing_.keep_alive && !body_follows_ ? State::kReading : State::kLingering);
      if (state_ == State::kLingering) socket_->EndSending([self = shared_from_this()] {});
    }
    if (state_ == State::kReading) ParseRequest();
    if (state_ == State::kRunning && body_follows_ && !PassBody()) return Close();
    if (state_ == State::kRunning) task_->Resume(this);
  } while (state_ == State::kResponded && output_.empty());
  if (!output_.empty()) progress_at_ = HttpClock::now();
}

void HttpConnection::ParseRequest() {
  using Progress = HttpRequestReader::Progress;
  absl::StatusOr<Progress> progress = reader_.Parse();
  if (!progress.ok()) {
    framing_ = {};
    const std::optional<std::string>& path = reader_.oversized_path();
    Respond(path ? context_->handler->RejectLargeBody(*path, progress.status())
                 : context_->handler->Reject(progress.status()));
  } else if (*progress == Progress::kExpectsContinue) {
    output_ = "HTTP/1.1 100 Continue\r\n\r\n";
  } else if (*progress == Progress::kComplete) {
    first_request_ = false;
    framing_ = reader_.framing();
    Dispatch(reader_.Take());
  } else if (const std::string_view body = reader_.chunked_body();
             !body.empty() && context_->handler->HandlesEarly(reader_.path(), body)) {
    first_request_ = false;
    framing_ = reader_.framing();
    body_follows_ = true;
    HttpRequest request = reader_.Head();
    request.body_follows = true;
    Dispatch(std::move(request));
  }
}

bool HttpConnection::PassBody() {
  if (!task_->WantsBody()) return true;
  const absl::StatusOr<HttpRequestReader::Progress> progress = reader_.Parse();
  if (!progress.ok()) return false;
  body_follows_ = *progress != HttpRequestReader::Progress::kComplete;
  const size_t taken = task_->TakeBody(reader_.chunked_body(), /*complete=*/!body_follows_);
  if (!body_follows_) {
    reader_.Take();
  } else if (taken != 0) {
    reader_.Consume(taken);
  }
  return true;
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
  QueueHeader(FormatHttpHeader(response.code, response.content_type, response.body.size(), framing_,
                               response.fields));
  if (!framing_.header_only) output_ += response.body;
  Enter(State::kResponded);
}

void HttpConnection::StartStream(int code, const std::string& content_type) {
  // Otherwise nginx holds the stream back until its buffer is full.
  QueueHeader(
      FormatHttpHeader(code, content_type, std::nullopt, framing_, {{"X-Accel-Buffering", "no"}}));
  streaming_ = true;
}

void HttpConnection::WriteStream(std::string_view bytes) {
  if (bytes.empty() || framing_.header_only) return;
  output_ += FormatHttpChunk(bytes, framing_);
  probe_.reset();
}

void HttpConnection::EndStream() {
  output_ += FormatHttpChunk("", framing_);
  probe_.reset();
  streaming_ = false;
  Enter(State::kResponded);
}

void HttpConnection::QueueHeader(const std::string& header) {
  output_.append(header, probe_ ? probe_->header_bytes() : 0);
  probe_.reset();
}

void HttpConnection::OnHalfClose() {
  if (closed() || std::exchange(half_closed_, true)) return;
  socket_->AwaitReset([self = shared_from_this()] { self->Close(); });
  if (state_ == State::kRunning && HttpClock::now() > entered_at_ + kPromptHalfClose)
    StartProbe(HttpClock::duration::zero());
}

void HttpConnection::StartProbe(HttpClock::duration delay) {
  using Position = DisconnectProbe::Position;
  const bool chunks = framing_.chunked && !framing_.header_only;
  const Position in_body = chunks ? Position::kBeforeChunk : Position::kInUnframedBody;
  probe_.emplace(streaming_ ? in_body : Position::kBeforeHeader, HttpClock::now() + delay);
}

bool HttpConnection::ProbeClient() {
  if (!probe_) StartProbe(DisconnectProbe::kDelay);
  if (HttpClock::now() < probe_->due_at()) return true;
  progress_at_ = HttpClock::now();
  std::optional<std::string_view> bytes = probe_->Next(progress_at_);
  if (bytes) output_ = *bytes;
  return bytes.has_value();
}

void HttpConnection::Read() {
  if (std::exchange(reading_, true)) return;
  socket_->Read([this, self = shared_from_this()](size_t bytes) {
    reading_ = false;
    input_ended_ = bytes == 0;
    if (input_ended_) OnHalfClose();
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
  if (AwaitsTask()) {
    if (socket_->HasHungUp()) OnHalfClose();
  } else if (HttpClock::now() >= Deadline()) {
    if (state_ != State::kReading || !output_.empty() || !reader_.body_bytes()) return Close();
    framing_ = {};
    Respond({408, kHttpTextType,
             absl::StrCat("The request body stalled, or was slower than ",
                          kHttpBodyBytesPerSecondMin, " bytes per second.\n")});
  }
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
  auto timeout = first_request_ ? limits.first_request_timeout : limits.next_request_timeout;
  std::chrono::seconds extension(reader_.body_bytes().value_or(0) / kHttpBodyBytesPerSecondMin);
  return std::min(entered_at_ + extension, progress_at_ + kBodyPauseMax) + timeout;
}

bool HttpConnection::InputIsFull() const {
  return state_ == State::kRunning && reader_.unparsed_bytes() >= kHttpHeaderBytesMax &&
         !(body_follows_ && task_->WantsBody());
}

void HttpConnection::Enter(State state) {
  state_ = state;
  entered_at_ = progress_at_ = HttpClock::now();
}

}  // namespace kvd::service
