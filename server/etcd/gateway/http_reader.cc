#include "server/etcd/gateway/http_reader.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/util/check.h"

namespace kvd::etcd {
namespace {

HttpReader& ReaderOf(http_parser* parser) { return *static_cast<HttpReader*>(parser->data); }

std::string PathOf(const std::string& target) {
  http_parser_url url;
  http_parser_url_init(&url);
  if (http_parser_parse_url(target.data(), target.size(), /*is_connect=*/0, &url) != 0) return "";
  return target.substr(url.field_data[UF_PATH].off, url.field_data[UF_PATH].len);
}

}  // namespace

HttpReader::HttpReader() {
  http_parser_init(&parser_, HTTP_REQUEST);
  parser_.data = this;
}

const http_parser_settings& HttpReader::Settings() {
  static const http_parser_settings settings = {
      .on_url =
          [](http_parser* parser, const char* bytes, size_t size) {
            HttpReader& reader = ReaderOf(parser);
            return reader.AppendToHead(&reader.target_, bytes, size);
          },
      .on_header_field =
          [](http_parser* parser, const char* bytes, size_t size) {
            HttpReader& reader = ReaderOf(parser);
            if (reader.in_value_) reader.EndField();
            return reader.AppendToHead(&reader.name_, bytes, size);
          },
      .on_header_value =
          [](http_parser* parser, const char* bytes, size_t size) {
            HttpReader& reader = ReaderOf(parser);
            reader.in_value_ = true;
            return reader.AppendToHead(&reader.value_, bytes, size);
          },
      .on_headers_complete = [](http_parser* parser) { return ReaderOf(parser).OnHead(); },
      .on_body =
          [](http_parser* parser, const char* bytes, size_t size) {
            HttpReader& reader = ReaderOf(parser);
            reader.request_.body.append(bytes, size);
            return reader.CheckBodySize(reader.request_.body.size());
          },
      .on_message_complete =
          [](http_parser* parser) {
            ReaderOf(parser).complete_ = true;
            http_parser_pause(parser, 1);
            return 0;
          },
  };
  return settings;
}

absl::StatusOr<size_t> HttpReader::Read(std::string_view bytes) {
  KVD_CHECK(!complete_);
  if (bytes.empty()) return 0;  // http_parser would take it for the end of the connection
  size_t used = http_parser_execute(&parser_, &Settings(), bytes.data(), bytes.size());
  http_errno error = HTTP_PARSER_ERRNO(&parser_);
  if (error == HPE_OK || error == HPE_PAUSED) return used;
  if (!error_.ok()) return error_;
  return absl::InvalidArgumentError(
      absl::StrCat("this is no HTTP request: ", http_errno_description(error)));
}

HttpRequest HttpReader::Take() {
  KVD_CHECK(complete_);
  // A chunked body may have had trailer fields.
  name_.clear();
  value_.clear();
  target_.clear();
  head_bytes_ = 0;
  in_value_ = expects_continue_ = complete_ = false;
  http_parser_init(&parser_, HTTP_REQUEST);
  return std::exchange(request_, {});
}

int HttpReader::AppendToHead(std::string* part, const char* bytes, size_t size) {
  part->append(bytes, size);
  head_bytes_ += size;
  if (head_bytes_ <= kHeadBytesMax) return 0;
  error_ = absl::ResourceExhaustedError(
      absl::StrCat("the request's header has more than ", kHeadBytesMax, " bytes"));
  return -1;
}

void HttpReader::EndField() {
  constexpr absl::string_view kScheme = "Bearer ";
  absl::AsciiStrToLower(&name_);
  absl::StripAsciiWhitespace(&value_);
  if (name_ == "authorization" || name_ == "grpc-metadata-token")
    request_.token =
        value_.substr(absl::StartsWithIgnoreCase(value_, kScheme) ? kScheme.size() : 0);
  if (name_ == "grpc-metadata-hasleader") request_.requires_leader = value_ == "true";
  if (name_ == "origin") request_.has_origin = true;
  if (name_ == "expect") expects_continue_ = absl::EqualsIgnoreCase(value_, "100-continue");
  name_.clear();
  value_.clear();
  in_value_ = false;
}

int HttpReader::OnHead() {
  EndField();
  request_.method = static_cast<http_method>(parser_.method);
  request_.path = PathOf(target_);
  bool http11 = parser_.http_major == 1 && parser_.http_minor >= 1;
  request_.framing = {.keep_alive = http11 && http_should_keep_alive(&parser_) != 0,
                      .chunks = http11,
                      .head_only = request_.method == HTTP_HEAD};
  return (parser_.flags & F_CONTENTLENGTH) != 0 ? CheckBodySize(parser_.content_length) : 0;
}

int HttpReader::CheckBodySize(uint64_t bytes) {
  if (bytes <= kBodyBytesMax) return 0;
  error_ = absl::ResourceExhaustedError(absl::StrCat("the request's body has at least ", bytes,
                                                     " bytes; the limit is ", kBodyBytesMax));
  return -1;
}

}  // namespace kvd::etcd
