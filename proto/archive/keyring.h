// The operator's backup keys. They encrypt only the random keys of manifests. All functions block,
// and are thread-safe.
//
//   wrapped = key ID (8 B) encrypted key (cipher.h)
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::backup {

class Keyring {
 public:
  virtual ~Keyring() = default;

  // The ID of the key that Wrap uses; empty if there is no key.
  virtual absl::StatusOr<std::string> KeyId() = 0;
  // Empty if there is no key.
  virtual absl::StatusOr<std::string> Wrap(const std::string& key) = 0;
  // FAILED_PRECONDITION if the operator's key is missing, DATA_LOSS if `wrapped` is corrupt.
  virtual absl::StatusOr<std::string> Unwrap(const std::string& wrapped) = 0;
};

// The ID of the operator's key in `wrapped`, as Keyring::KeyId returns it.
std::string KeyIdOf(std::string_view wrapped);

}  // namespace kvd::backup
