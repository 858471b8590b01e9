#include "client/kvctl/common/probe.h"

#include <openssl/err.h>
#include <poll.h>

#include <csignal>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/names/host_port.h"
#include "proto/foundation/tls/pem.h"
#include "proto/foundation/tls/tls_files.h"

namespace kvd::kvctl {
namespace {

// Repeats a non-blocking step of `connection` until it succeeds, fails, or the store is silent.
template <class Step>
bool Complete(BIO* connection, Step step) {
  while (step() <= 0) {
    if (!BIO_should_retry(connection)) return false;
    pollfd socket = {static_cast<int>(BIO_get_fd(connection, nullptr)),
                     static_cast<short>(BIO_should_read(connection) ? POLLIN : POLLOUT), 0};
    if (poll(&socket, 1, 300) != 1) return false;
  }
  return true;
}

tls::Bio ConnectTo(const std::string& address) {
  tls::Bio tcp(BIO_new_connect(address.c_str()));
  if (tcp == nullptr) return nullptr;
  BIO_set_nbio(tcp.get(), 1);
  return Complete(tcp.get(), [&] { return BIO_do_connect(tcp.get()); }) ? std::move(tcp) : nullptr;
}

// A gRPC server sends its settings once a connection is accepted, with TLS or without.
bool Greets(BIO* connection) {
  char first = 0;
  return Complete(connection, [&] { return BIO_write(connection, "P", 1); }) &&
         Complete(connection, [&] { return BIO_read(connection, &first, 1); });
}

}  // namespace

std::string FindTlsMismatch(const std::string& address, const std::string& tls_dir) {
  absl::Cleanup restore = [before = std::signal(SIGPIPE, SIG_IGN)] {
    std::signal(SIGPIPE, before);
    ERR_clear_error();
  };
  auto target = ParseHostPort(address);
  tls::Bio plain = target.ok() ? ConnectTo(address) : nullptr;
  tls::Bio tcp = plain != nullptr ? ConnectTo(address) : nullptr;
  if (tcp == nullptr) return "";
  bool takes_plain = Greets(plain.get());
  if (tls_dir.empty() && takes_plain) return "";
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (!tls_dir.empty()) {
    auto files = tls::TlsFiles::Open(tls_dir);
    if (!files.ok()) return std::string(files.status().message());
    context = (*files)->current()->context;
  }
  tls::Bio secure(BIO_push(BIO_new_ssl(context.get(), /*client=*/1), tcp.release()));
  SSL* ssl = nullptr;
  BIO_get_ssl(secure.get(), &ssl);
  SSL_set1_host(ssl, target->host.c_str());
  constexpr unsigned char kHttp2[] = {2, 'h', '2'};
  SSL_set_alpn_protos(ssl, kHttp2, sizeof kHttp2);
  bool shaken = Complete(secure.get(), [&] { return BIO_do_handshake(secure.get()); });
  if (tls_dir.empty())
    return shaken ? address + " requires TLS: specify --tls-dir or KVD_TLS_DIR" : "";
  if (auto verdict = SSL_get_verify_result(ssl); verdict != X509_V_OK)
    return absl::StrCat("the certificate of ", address, " is not accepted with ", tls_dir,
                        "/ca.crt: ", X509_verify_cert_error_string(verdict));
  if (!shaken)
    return takes_plain && !BIO_should_retry(secure.get())
               ? address + " does not use TLS: omit --tls-dir"
               : "";
  bool closed = !Greets(secure.get()) && !BIO_should_retry(secure.get());
  return closed ? absl::StrCat(address, " does not accept the certificate in ", tls_dir) : "";
}

}  // namespace kvd::kvctl
