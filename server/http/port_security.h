// Which connections a store's ports accept.
#pragma once

#include <functional>
#include <memory>

namespace kvd::tls {
class TlsFiles;
}

namespace kvd::service {

struct HttpRequest;
struct HttpResponse;

// The first byte that a TLS client sends. No HTTP request begins with it.
inline constexpr char kTlsHandshakeByte = 0x16;

struct PortSecurity {
  std::shared_ptr<tls::TlsFiles> tls;  // null: none with TLS
  bool plain = true;                   // those without TLS
  bool anonymous = false;              // TLS clients without a certificate
  // Audits an HTTP request that is refused before it reaches a gate. Thread-safe; may be null.
  std::function<void(const HttpRequest&, const HttpResponse&)> on_refusal;
  // Counts an accepted connection. False: it must be closed. Thread-safe.
  std::function<bool(int fd)> admit = [](int) { return true; };
};

}  // namespace kvd::service
