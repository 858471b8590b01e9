// Reads the operator's keys. Blocks; thread-safe.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/encryption/file_cipher.h"

namespace kvd {

// From a file, or else from the output of a shell command: 64 hexadecimal digits per line. None if
// both are empty. Errors name the flag `flag_prefix`-file or `flag_prefix`-command.
absl::StatusOr<std::vector<Key256>> ReadMasterKeys(const std::string& flag_prefix,
                                                   const std::string& file,
                                                   const std::string& command);

}  // namespace kvd
