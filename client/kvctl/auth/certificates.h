// Makes X.509 certificates with P-256 keys.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::kvctl {

// Both in PEM.
struct KeyPair {
  std::string certificate;
  std::string key;
};

struct CertificateSubject {
  std::string name;
  std::vector<std::string> hosts;  // names and addresses; none: it is valid for a client only
  int days = 0;
};

// Signed by `ca`; null: it is a CA itself. Valid from a day ago on, for clocks that are behind.
absl::StatusOr<KeyPair> MakeCertificate(const CertificateSubject& subject, const KeyPair* ca);
// INVALID_ARGUMENT unless it is an IP address or a DNS name, which may begin with "*.".
absl::Status CheckHost(const std::string& host);

}  // namespace kvd::kvctl
