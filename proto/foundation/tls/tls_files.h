// A directory with ca.crt, tls.crt and tls.key, which may be replaced while the process runs. Files
// that are half written, or do not belong together, never replace those in use. Thread-safe.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/foundation/runtime/grpc/channel.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::tls {

// The files at one time, checked.
struct Material {
  // PEM. A client may have neither certificate nor key.
  std::string ca, certificate, key;
  std::string name;   // the certificate's common name
  int64_t end_s = 0;  // Unix time at which the first certificate of its chain expires
  // Hashes of the public keys of the certificate's CAs, and of the certificates in `ca`.
  std::vector<uint64_t> chain_keys, trusted_keys;
  // For connections outside of gRPC, as client or server. Verifies certificates that peers show.
  std::shared_ptr<SSL_CTX> context;
  std::string anchors;  // `ca` for gRPC, with intermediate CAs marked as trusted
};

class TlsFiles : public ChannelSecurity {
 public:
  // `store_host`: the certificate must be a store's, and valid for this name or address; empty: the
  // files are a client's. INVALID_ARGUMENT names the file and what is wrong with it.
  static absl::StatusOr<std::shared_ptr<TlsFiles>> Open(std::string directory,
                                                        std::string store_host = "");

  // Reads the files again; blocks on the disk.
  void Reload();
  // Why the last Reload could not use the files; empty if it could.
  std::string problem() const;
  // The same object until the files change.
  std::shared_ptr<const Material> current() const;

  std::shared_ptr<grpc::ChannelCredentials> CredentialsFor(const std::string& address) override;

 private:
  TlsFiles(std::string directory, std::string store_host)
      : directory_(std::move(directory)), store_host_(std::move(store_host)) {}
  absl::StatusOr<std::shared_ptr<const Material>> Read() const;

  const std::string directory_;
  const std::string store_host_;
  mutable Mutex mutex_;
  std::shared_ptr<const Material> current_ ABSL_GUARDED_BY(mutex_);
  std::string problem_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::tls
