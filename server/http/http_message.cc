#include "server/http/http_message.h"

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/write.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"

namespace kvd::service {

std::optional<std::string> HttpRequest::Field(std::string_view name) const {
  for (const auto& [known, value] : fields) {
    if (known == name) return value;
  }
  return std::nullopt;
}

int HttpCodeOf(absl::StatusCode code) {
  using Code = absl::StatusCode;
  switch (code) {
    case Code::kOk: return 200;
    case Code::kCancelled: return 408;
    case Code::kInvalidArgument:
    case Code::kOutOfRange: return 400;
    case Code::kDeadlineExceeded: return 504;
    case Code::kNotFound: return 404;
    case Code::kAlreadyExists:
    case Code::kAborted: return 409;
    case Code::kPermissionDenied: return 403;
    case Code::kUnauthenticated: return 401;
    case Code::kResourceExhausted: return 429;
    case Code::kFailedPrecondition: return 412;
    case Code::kUnimplemented: return 501;
    case Code::kUnavailable: return 503;
    default: return 500;
  }
}

std::string HttpReasonPhrase(int code) {
  namespace http = boost::beast::http;
  return std::string(http::obsolete_reason(http::int_to_status(code)));
}

std::string FormatHttpHeader(int code, const std::string& content_type,
                             std::optional<size_t> body_bytes, const HttpFraming& framing,
                             const HttpFields& fields) {
  namespace http = boost::beast::http;
  http::response<http::empty_body> response;
  response.result(code);
  const bool has_content = code != 204 && code != 304;  // RFC 9110, 8.6
  if (has_content) response.set(http::field::content_type, content_type);
  for (const auto& [name, value] : fields) response.set(name, value);
  if (body_bytes && has_content) response.content_length(*body_bytes);
  if (!body_bytes) response.chunked(framing.chunked);
  response.keep_alive(framing.keep_alive);
  std::ostringstream text;
  text << response.base();
  return text.str();
}

std::string FormatHttpChunk(std::string_view bytes, const HttpFraming& framing) {
  if (framing.header_only) return "";
  if (!framing.chunked) return std::string(bytes);
  return absl::StrCat(absl::Hex(bytes.size()), "\r\n",
                      absl::string_view(bytes.data(), bytes.size()), "\r\n");
}

}  // namespace kvd::service
