// Collects the HTTP/1 requests of one connection from its bytes. No I/O.
#pragma once

#include <http_parser.h>

#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "proto/util/limits.h"
#include "server/etcd/gateway/responses.h"

namespace kvd::etcd {

struct HttpRequest {
  http_method method = HTTP_GET;
  std::string path;  // without the query
  std::string token;
  bool requires_leader = false;
  bool has_origin = false;  // a browser has sent it for a web page
  Framing framing;
  std::string body;
};

class HttpReader {
 public:
  // The request's target, and the names and values of its header fields, together.
  static constexpr size_t kHeadBytesMax = 16 << 10;
  static constexpr size_t kBodyBytesMax = kRequestBytesMax;

  HttpReader();
  HttpReader(const HttpReader&) = delete;
  HttpReader& operator=(const HttpReader&) = delete;

  // Consumes bytes up to the end of a request, and returns their number. INVALID_ARGUMENT: they are
  // malformed; RESOURCE_EXHAUSTED: a limit is exceeded. No request follows an error.
  // Requires: !complete().
  absl::StatusOr<size_t> Read(std::string_view bytes);
  bool complete() const { return complete_; }
  // Requires: complete().
  HttpRequest Take();
  // True once for a request whose client waits for "100 Continue" before it sends the body.
  bool TakeExpectation() { return std::exchange(expects_continue_, false); }
  size_t held_bytes() const { return request_.body.size(); }

 private:
  static const http_parser_settings& Settings();
  // These return what http_parser expects of a callback: 0 to go on.
  int AppendToHead(std::string* part, const char* bytes, size_t size);
  int OnHead();
  int CheckBodySize(uint64_t bytes);
  void EndField();

  http_parser parser_;
  HttpRequest request_;
  std::string target_, name_, value_;
  bool in_value_ = false;
  size_t head_bytes_ = 0;
  bool expects_continue_ = false;
  bool complete_ = false;
  absl::Status error_;
};

}  // namespace kvd::etcd
