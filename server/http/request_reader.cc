#include "server/http/request_reader.h"

#include <boost/beast/http/buffer_body.hpp>
#include <boost/beast/http/parser.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "server/http/http_limits.h"

namespace kvd::service {
namespace {

namespace beast = boost::beast;

absl::Status Malformed(const std::string& cause) {
  return absl::InvalidArgumentError("not a valid HTTP request: " + cause);
}

absl::Status TooLarge(const char* part, size_t bytes_max) {
  return absl::ResourceExhaustedError(
      absl::StrCat("the request ", part, " is too large; the limit is ", bytes_max, " bytes"));
}

// Beast requires CRLF, but requests that are typed into netcat end their lines with LF (RFC 9112,
// 2.2). `input` begins at a line of the header.
void NormalizeLineEnds(std::string* input) {
  for (size_t line = 0, end; (end = input->find('\n', line)) != std::string::npos; line = end + 1) {
    if (end == line || (*input)[end - 1] != '\r') input->insert(end++, 1, '\r');
    if (end == line + 1) return;
  }
}

// Empty if the request target is invalid. Proxies send the form http://HOST/PATH.
std::string PathOf(beast::string_view target) {
  std::string path(target.substr(0, target.find_first_of("?#")));
  if (path.starts_with('/') || path == "*") return path;
  size_t scheme_end = path.find("://");
  if (scheme_end == std::string::npos) return "";
  size_t slash = path.find('/', scheme_end + 3);
  return slash == std::string::npos ? "/" : path.substr(slash);
}

// The body would be taken with its other codings, or parsed as the next request (RFC 9112, 6.1).
absl::Status CheckTransferCoding(const beast::http::fields& header) {
  std::string codings;
  for (auto [field, end] = header.equal_range(beast::http::field::transfer_encoding); field != end;
       ++field)
    absl::StrAppend(&codings, codings.empty() ? "" : ", ", std::string(field->value()));
  if (header.count(beast::http::field::transfer_encoding) == 0 ||
      beast::iequals(codings, "chunked"))
    return absl::OkStatus();
  return Malformed(absl::StrCat("bad Transfer-Encoding \"", absl::CHexEscape(codings.substr(0, 64)),
                                "\": only chunked is supported"));
}

}  // namespace

struct HttpRequestReader::Message {
  explicit Message(std::optional<size_t> body_bytes_max) {
    parser.header_limit(kHttpHeaderBytesMax);
    parser.body_limit(body_bytes_max.value_or(SIZE_MAX));
  }

  // Not string_body, which would allocate the declared length before any of the body arrives.
  beast::http::request_parser<beast::http::buffer_body> parser;
  size_t header_bytes = 0;
  std::string body;
};

HttpRequestReader::HttpRequestReader(std::optional<size_t> body_bytes_max)
    : body_bytes_max_(body_bytes_max), message_(std::make_unique<Message>(body_bytes_max)) {}

HttpRequestReader::~HttpRequestReader() = default;

absl::StatusOr<HttpRequestReader::Progress> HttpRequestReader::Parse() {
  const auto& parser = message_->parser;
  bool had_header = parser.is_header_done();
  if (!parser.got_some()) input_.erase(0, input_.find_first_not_of("\r\n"));
  if (!had_header) NormalizeLineEnds(&input_);
  if (absl::Status fed = Feed(); !fed.ok()) return fed;

  // Beast 1.74 limits only the unparsed part of a header, and no chunk header or trailer.
  size_t header_bytes = message_->header_bytes + (parser.is_header_done() ? 0 : input_.size());
  if (header_bytes > kHttpHeaderBytesMax || (!complete() && input_.size() > kHttpHeaderBytesMax))
    return TooLarge("header", kHttpHeaderBytesMax);
  if (!parser.is_header_done()) return Progress::kNeedsInput;

  const auto& header = parser.get();
  if (!had_header && PathOf(header.target()).empty()) return Malformed("bad target");
  if (absl::Status coding = CheckTransferCoding(header); !coding.ok()) return coding;
  if (complete()) return Progress::kComplete;
  bool expects = !had_header && beast::iequals(header[beast::http::field::expect], "100-continue");
  return expects ? Progress::kExpectsContinue : Progress::kNeedsInput;
}

absl::Status HttpRequestReader::Feed() {
  using Error = beast::http::error;
  auto& parser = message_->parser;
  beast::error_code error;
  size_t used = 0;
  while (used < input_.size() && !complete() && (!error || error == Error::need_buffer)) {
    char piece[16 << 10];
    auto& window = parser.get().body();
    window.data = piece;
    window.size = sizeof piece;
    bool in_header = !parser.is_header_done();
    size_t size = parser.put(boost::asio::const_buffer(&input_[used], input_.size() - used), error);
    window.data = nullptr;
    used += size;
    if (in_header) message_->header_bytes += size;
    message_->body.append(piece, sizeof piece - window.size);
  }
  input_.erase(0, used);
  if (!error || error == Error::need_more || error == Error::need_buffer) return absl::OkStatus();
  if (error == Error::header_limit) return TooLarge("header", kHttpHeaderBytesMax);
  if (error != Error::body_limit) return Malformed(error.message());
  oversized_path_ = PathOf(parser.get().target());
  return TooLarge("body", body_bytes_max_.value_or(0));
}

bool HttpRequestReader::complete() const {
  return body_bytes_max_ ? message_->parser.is_done() : message_->parser.is_header_done();
}

HttpFraming HttpRequestReader::framing() const {
  const auto& header = message_->parser.get();
  bool http11 = header.version() >= 11;
  return {.keep_alive = http11 && body_bytes_max_ && message_->parser.keep_alive(),
          .chunked = http11,
          .header_only = header.method() == beast::http::verb::head};
}

HttpRequest HttpRequestReader::Head() const {
  const auto& header = message_->parser.get();
  HttpRequest request{.method = std::string(header.method_string()), .path = path()};
  if (size_t mark = header.target().find('?'); mark != beast::string_view::npos)
    request.query = std::string(header.target().substr(mark + 1));
  for (const auto& field : header) {
    request.fields.emplace_back(absl::AsciiStrToLower(std::string(field.name_string())),
                                std::string(field.value()));
  }
  return request;
}

HttpRequest HttpRequestReader::Take() {
  HttpRequest request = Head();
  request.body = std::move(message_->body);
  message_ = std::make_unique<Message>(body_bytes_max_);
  return request;
}

std::string HttpRequestReader::path() const { return PathOf(message_->parser.get().target()); }

std::string_view HttpRequestReader::chunked_body() const {
  const bool chunked = message_->parser.is_header_done() && message_->parser.chunked();
  return chunked ? std::string_view(message_->body) : std::string_view();
}

void HttpRequestReader::Consume(size_t bytes) {
  message_->body.erase(0, bytes);
  // Beast counts the limit down with each chunk.
  message_->parser.body_limit(body_bytes_max_.value_or(0));
}

void HttpRequestReader::Discard() {
  std::string().swap(input_);
  std::string().swap(message_->body);
}

std::optional<size_t> HttpRequestReader::body_bytes() const {
  if (!message_->parser.is_header_done()) return std::nullopt;
  return message_->body.size();
}

size_t HttpRequestReader::buffered_bytes() const {
  constexpr size_t kFieldOverheadBytes = 80;
  const auto& header = message_->parser.get();
  return message_->body.size() + kFieldOverheadBytes * std::distance(header.begin(), header.end());
}

}  // namespace kvd::service
