#include "server/grpc/transport/tls_credentials.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>

#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#include "server/grpc/transport/connection_slot.h"

namespace kvd::server {
namespace {

// Uses gRPC's C interface: only that one takes certificates from a callback, so that they can be
// checked before they replace those in use. The C++ credentials without TLS also cannot record a
// slot.
class FetchedCredentials : public grpc::ServerCredentials {
 public:
#if __has_include(<grpc/credentials.h>)
  // The base class owns the C object, and the server builder inspects it.
  FetchedCredentials(std::shared_ptr<tls::TlsFiles> files, int slot)
      : ServerCredentials(Create(this, files != nullptr, slot)), files_(std::move(files)) {}
#else
  FetchedCredentials(std::shared_ptr<tls::TlsFiles> files, int slot)
      : slot_(slot), files_(std::move(files)) {}
  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {}
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    grpc_server_credentials* credentials = Create(this, files_ != nullptr, slot_);
    int port = grpc_server_add_http2_port(server, address.c_str(), credentials);
    grpc_server_credentials_release(credentials);
    return port;
  }

 private:
  const int slot_;
#endif

 private:
  static grpc_server_credentials* Create(void* self, bool tls, int slot) {
    grpc_server_credentials* credentials =
        tls ? grpc_ssl_server_credentials_create_with_options(
                  grpc_ssl_server_credentials_create_options_using_config_fetcher(
                      GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY, Fetch, self))
            : grpc_insecure_server_credentials_create();
    service::AssignSlot(credentials, slot);
    return credentials;
  }

  static grpc_ssl_certificate_config_reload_status Fetch(
      void* object, grpc_ssl_server_certificate_config** config) {
    auto* self = static_cast<FetchedCredentials*>(object);
    auto now = self->files_->current();
    MutexLock lock(&self->mutex_);
    if (now == self->given_) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    self->given_ = now;
    grpc_ssl_pem_key_cert_pair pair = {now->key.c_str(), now->certificate.c_str()};
    *config = grpc_ssl_server_certificate_config_create(now->anchors.c_str(), &pair, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const std::shared_ptr<tls::TlsFiles> files_;
  Mutex mutex_;
  std::shared_ptr<const tls::Material> given_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> PortCredentials(std::shared_ptr<tls::TlsFiles> files,
                                                         int slot) {
  return std::make_shared<FetchedCredentials>(std::move(files), slot);
}

}  // namespace kvd::server
