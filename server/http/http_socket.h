// An accepted, non-blocking connection of the HTTP port: with TLS if its first byte says so.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "raft/tls/pem.h"
#include "server/http/port_security.h"

namespace kvd::service {

class HttpSocket {
 public:
  // Takes the descriptor. `security` outlives it.
  HttpSocket(int fd, const PortSecurity* security) : fd_(fd), security_(security) {}
  ~HttpSocket();
  HttpSocket(const HttpSocket&) = delete;
  HttpSocket& operator=(const HttpSocket&) = delete;

  // Both give the number of bytes, 0 if they have to wait, and nothing once the connection is over.
  // With a buffer of kReceiveBytes no bytes stay in OpenSSL, where poll would not see them.
  static constexpr size_t kReceiveBytes = 16 << 10;
  std::optional<size_t> Receive(char (&buffer)[kReceiveBytes]);
  std::optional<size_t> Send(std::string_view bytes);
  bool EndSending();

  int fd() const { return fd_; }
  // Whether Receive waits for room to send a part of the handshake.
  bool wants_write() const { return ssl_ != nullptr && SSL_want_write(ssl_.get()); }
  bool tls() const { return ssl_ != nullptr; }
  bool has_certificate() const { return tls() && SSL_get0_peer_certificate(ssl_.get()) != nullptr; }
  // The common name of the client's certificate, which the handshake has verified; else empty.
  std::string certified_name() const;

 private:
  std::optional<size_t> Outcome(ssize_t result) const;

  const int fd_;
  const PortSecurity* const security_;
  bool begun_ = false;
  tls::Ssl ssl_;
};

}  // namespace kvd::service
