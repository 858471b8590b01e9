// HTTP/1 requests and responses, and the wire format of responses. No I/O; thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace kvd::service {

using HttpFields = std::vector<std::pair<std::string, std::string>>;

struct HttpPeer {
  std::string address;  // HOST:PORT; empty if the client has disconnected
  bool tls = false;
  // The common name of the client's verified certificate. Unset without a certificate.
  std::optional<std::string> certified_name;
  // The port admits only clients with a certificate, and this client has none. Handlers decide
  // which paths such a client may use.
  bool lacks_certificate = false;
  std::string label;  // of the connection: see HttpServer::Take
};

struct HttpRequest {
  std::string method;
  std::string path;   // without the query
  HttpFields fields;  // names are in lower case
  std::string body;
  HttpPeer peer;
  std::string query;          // not decoded
  bool body_follows = false;  // `body` is empty, and the task gets it: see HandlesEarly

  // The first field of this name.
  std::optional<std::string> Field(std::string_view name) const;
};

inline constexpr char kHttpTextType[] = "text/plain; charset=utf-8";
inline constexpr char kJsonType[] = "application/json";

struct HttpResponse {
  int code = 200;
  std::string content_type = kHttpTextType;
  std::string body;
  HttpFields fields;
  bool close = false;  // the connection, even if the client asks to keep it
};

// The form of response that a request asks for.
struct HttpFraming {
  bool keep_alive = false;
  bool chunked = false;  // false for HTTP/1.0, where a stream ends with the connection
  bool header_only = false;
};

// The mapping of etcd's gateway.
int HttpCodeOf(absl::StatusCode code);
// For example "Not Found" for 404.
std::string HttpReasonPhrase(int code);

// The status line and header fields. Without `body_bytes`, the body is a stream.
std::string FormatHttpHeader(int code, const std::string& content_type,
                             std::optional<size_t> body_bytes, const HttpFraming& framing,
                             const HttpFields& fields = {});
// A part of a stream. An empty part ends the stream.
std::string FormatHttpChunk(std::string_view bytes, const HttpFraming& framing);

}  // namespace kvd::service
