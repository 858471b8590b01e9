// Tells gRPC from HTTP/1 by the first bytes of a connection. No I/O; thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kvd::server {

enum class Protocol { kUnknown, kGrpc, kHttp1 };

// A ClientHello that is not complete after this many bytes counts as HTTP/1.
inline constexpr size_t kFirstBytesMax = 32 << 10;

// kUnknown: more bytes are needed. Plain text is gRPC if it begins as HTTP/2's preface does. TLS is
// gRPC if the ClientHello offers the protocol h2 and not http/1.1 (ALPN): curl and browsers offer
// both. All other bytes count as HTTP/1, whose server refuses them if they are malformed.
struct Greeting {
  Protocol protocol = Protocol::kHttp1;
  std::string server_name;  // of TLS (SNI); may be empty
};
Greeting GreetingOf(std::string_view first_bytes);

}  // namespace kvd::server
