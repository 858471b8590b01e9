// The bytes of the gateway's HTTP responses, and etcd's error bodies. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace kvd::etcd {

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kTextType = "text/plain; charset=utf-8";

// What a request asks of the form of its response.
struct Framing {
  bool keep_alive = false;  // else the connection ends behind the response
  bool chunks = true;       // false for HTTP/1.0: a stream ends with the connection
  bool head_only = false;
};

int HttpCodeOf(absl::StatusCode code);

// Status line and header fields. Without `body_bytes` a stream follows.
std::string FormatHead(int code, std::string_view type, std::optional<size_t> body_bytes,
                       const Framing& framing);
// A part of a stream. An empty one ends the stream.
std::string FormatChunk(std::string_view bytes, const Framing& framing);

// The body of a call that has failed, and the last object of a stream that has.
std::string ErrorBody(const absl::Status& status);
std::string StreamErrorBody(const absl::Status& status);

}  // namespace kvd::etcd
