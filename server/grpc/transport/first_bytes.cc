#include "server/grpc/transport/first_bytes.h"

#include <openssl/err.h>

#include <algorithm>

#include "proto/foundation/tls/pem.h"
#include "server/http/port_security.h"

namespace kvd::server {
namespace {

// `names`: each has its length in one byte before it (RFC 7301, 3.1).
bool OffersProtocol(std::string_view names, std::string_view wanted) {
  while (!names.empty()) {
    size_t size = static_cast<unsigned char>(names[0]);
    if (names.substr(1, size) == wanted) return true;
    names.remove_prefix(std::min(names.size(), 1 + size));
  }
  return false;
}

// An extension of the ClientHello without its first `skipped` bytes; empty if it is missing.
std::string_view ExtensionOf(SSL* ssl, unsigned type, size_t skipped) {
  const unsigned char* extension = nullptr;
  size_t size = 0;
  if (SSL_client_hello_get0_ext(ssl, type, &extension, &size) != 1 || size <= skipped) return {};
  return std::string_view(reinterpret_cast<const char*>(extension), size).substr(skipped);
}

// Stores the greeting, and suspends the handshake before it costs a key exchange.
int OnClientHello(SSL* ssl, int* /*alert*/, void* /*argument*/) {
  constexpr size_t kListSizeBytes = 2;
  // The list has one name, after its type and size (RFC 6066, 3).
  std::string server_name(ExtensionOf(ssl, TLSEXT_TYPE_server_name, kListSizeBytes + 3));
  std::string_view names =
      ExtensionOf(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation, kListSizeBytes);
  bool grpc = OffersProtocol(names, "h2") && !OffersProtocol(names, "http/1.1");
  *static_cast<Greeting*>(SSL_get_app_data(ssl)) = {grpc ? Protocol::kGrpc : Protocol::kHttp1,
                                                    server_name};
  return SSL_CLIENT_HELLO_RETRY;
}

Greeting GreetingOfTls(std::string_view bytes) {
  static SSL_CTX* const context = [] {
    SSL_CTX* made = SSL_CTX_new(TLS_server_method());
    if (made != nullptr) SSL_CTX_set_client_hello_cb(made, OnClientHello, nullptr);
    return made;
  }();
  tls::Ssl ssl(SSL_new(context));
  tls::Bio input(BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size())));
  tls::Bio output(BIO_new(BIO_s_null()));
  Greeting greeting;
  if (ssl != nullptr && input != nullptr && output != nullptr) {
    BIO_set_mem_eof_return(input.get(), -1);  // the end of the bytes means "wait"
    SSL_set_bio(ssl.get(), input.release(), output.release());
    SSL_set_app_data(ssl.get(), &greeting);
    int error = SSL_get_error(ssl.get(), SSL_accept(ssl.get()));
    if (error == SSL_ERROR_WANT_READ && bytes.size() < kFirstBytesMax)
      greeting.protocol = Protocol::kUnknown;
  }
  ERR_clear_error();
  return greeting;
}

}  // namespace

Greeting GreetingOf(std::string_view first_bytes) {
  // HTTP/1 has no method of this name (RFC 9113, 3.4).
  constexpr std::string_view kPreface = "PRI ";
  if (first_bytes.starts_with(service::kTlsHandshakeByte)) return GreetingOfTls(first_bytes);
  if (first_bytes.starts_with(kPreface)) return {Protocol::kGrpc};
  return {kPreface.starts_with(first_bytes) ? Protocol::kUnknown : Protocol::kHttp1};
}

}  // namespace kvd::server
