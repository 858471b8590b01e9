#include "server/http/http_socket.h"

#include <openssl/err.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "raft/tls/tls_files.h"

namespace kvd::service {

HttpSocket::~HttpSocket() { close(fd_); }

std::optional<size_t> HttpSocket::Outcome(ssize_t result) const {
  if (result > 0) return static_cast<size_t>(result);
  bool waits = result < 0 && (errno == EAGAIN || errno == EINTR);
  if (tls()) {
    int error = SSL_get_error(ssl_.get(), static_cast<int>(result));
    waits = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
    ERR_clear_error();
  }
  return waits ? std::optional<size_t>(0) : std::nullopt;
}

std::optional<size_t> HttpSocket::Receive(char (&buffer)[kReceiveBytes]) {
  if (!begun_ && security_->tls != nullptr) {
    ssize_t peeked = recv(fd_, buffer, 1, MSG_PEEK);
    if (peeked <= 0) return Outcome(peeked);
    begun_ = true;
    if (buffer[0] == kTlsHandshakeByte) {
      ssl_.reset(SSL_new(security_->tls->current()->context.get()));
      if (ssl_ == nullptr || SSL_set_fd(ssl_.get(), fd_) != 1) return std::nullopt;
      SSL_set_accept_state(ssl_.get());
    }
  }
  return Outcome(tls() ? SSL_read(ssl_.get(), buffer, kReceiveBytes)
                       : recv(fd_, buffer, kReceiveBytes, 0));
}

std::optional<size_t> HttpSocket::Send(std::string_view bytes) {
  return Outcome(tls() ? SSL_write(ssl_.get(), bytes.data(), static_cast<int>(bytes.size()))
                       : send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL));
}

std::string HttpSocket::certified_name() const {
  if (!has_certificate()) return "";
  const X509_NAME* subject = X509_get_subject_name(SSL_get0_peer_certificate(ssl_.get()));
  int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0) return "";
  unsigned char* text = nullptr;
  int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  std::string name = size > 0 ? std::string(reinterpret_cast<char*>(text), size) : "";
  OPENSSL_free(text);
  return name;
}

bool HttpSocket::EndSending() {
  if (tls() && SSL_shutdown(ssl_.get()) < 0) ERR_clear_error();
  return shutdown(fd_, SHUT_WR) == 0;
}

}  // namespace kvd::service
