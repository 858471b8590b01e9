// Bounds on the resources that the clients of one HttpServer can use.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace kvd::service {

// The request line and header fields of one request.
inline constexpr size_t kHttpHeaderBytesMax = 16 << 10;
// A request's timeout is extended for as long as its body arrives at this average rate.
inline constexpr size_t kHttpBodyBytesPerSecondMin = 16 << 10;

struct HttpLimits {
  using Timeout = std::chrono::milliseconds;
  static constexpr Timeout kNoTimeout = std::chrono::years(100);

  // Unset: request bodies are ignored, and each connection serves only one request.
  std::optional<size_t> body_bytes_max;
  // Incomplete requests and unsent responses of all connections together. Above it, the server
  // sheds the connections that have made no progress for the longest time.
  size_t buffered_bytes_max = SIZE_MAX;

  Timeout first_request_timeout = kNoTimeout;  // includes the TLS handshake
  Timeout next_request_timeout = kNoTimeout;   // includes the idle time before the request
  Timeout send_timeout = kNoTimeout;           // for the rest of a complete response
  Timeout send_stall_timeout = kNoTimeout;     // for the client to accept any byte
  // For the client to close its end. Closing a socket with unread input resets the connection,
  // which can discard the response.
  Timeout linger_timeout = std::chrono::seconds(1);
};

}  // namespace kvd::service
