#include "server/http/http_message.h"

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/write.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"

namespace kvd::service {

std::string HttpReasonPhrase(int code) {
  namespace http = boost::beast::http;
  return std::string(http::obsolete_reason(http::int_to_status(code)));
}

std::string FormatHttpHeader(int code, const std::string& content_type,
                             std::optional<size_t> body_bytes, const HttpFraming& framing) {
  namespace http = boost::beast::http;
  http::response<http::empty_body> response;
  response.result(code);
  response.set(http::field::content_type, content_type);
  if (body_bytes) response.content_length(*body_bytes);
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
