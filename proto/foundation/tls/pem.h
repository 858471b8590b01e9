// OpenSSL's objects with owners, and how they are read from PEM text. Thread-safe.
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::tls {

template <auto kFree>
struct Free {
  void operator()(auto* object) const { kFree(object); }
};
using Bio = std::unique_ptr<BIO, Free<BIO_free_all>>;
using Certificate = std::unique_ptr<X509, Free<X509_free>>;
using Key = std::unique_ptr<EVP_PKEY, Free<EVP_PKEY_free>>;
using Ssl = std::unique_ptr<SSL, Free<SSL_free>>;

// At most 1 MiB. INVALID_ARGUMENT names the file and the cause.
absl::StatusOr<std::string> ReadSmallFile(const std::string& path);
// The first line of a file with a password or an invitation, without byte-order mark and line end.
absl::StatusOr<std::string> ReadSecret(const std::string& path);

// Empty if there is none, or one is malformed.
std::vector<Certificate> ParseCertificates(const std::string& pem);
// Null if there is none, or it is encrypted.
Key ParseKey(const std::string& pem);
// Seconds since the Unix epoch at which it expires.
int64_t EndOf(const X509* certificate);

}  // namespace kvd::tls
