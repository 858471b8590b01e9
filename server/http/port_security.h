// Which connections a store's ports accept.
#pragma once

#include <memory>

namespace kvd::tls {
class TlsFiles;
}

namespace kvd::service {

// The first byte that a TLS client sends. No HTTP request begins with it.
inline constexpr char kTlsHandshakeByte = 0x16;

struct PortSecurity {
  std::shared_ptr<tls::TlsFiles> tls;  // null: none with TLS
  bool plain = true;                   // those without TLS
  bool anonymous = false;              // TLS clients without a certificate
};

}  // namespace kvd::service
