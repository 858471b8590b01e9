// The file KEYS of an encrypted data directory: the store's data keys, the newest last, wrapped
// with the operator's master key (AES key wrap, RFC 3394).
#pragma once

#include "absl/status/statusor.h"
#include "proto/foundation/encryption/file_cipher.h"

namespace kvd::server {

// None if the directory is not encrypted. One without databases is, from the first call with a
// master key on. If another than the first master key opens KEYS, a data key is added, and all are
// wrapped with the first one.
absl::StatusOr<std::vector<Key256>> OpenDataKeys(const std::string& path, bool has_databases,
                                                 const std::vector<Key256>& masters);

}  // namespace kvd::server
