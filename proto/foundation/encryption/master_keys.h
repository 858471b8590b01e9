// Reads the operator's keys. Blocks; thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/foundation/encryption/file_cipher.h"

namespace kvd {

struct KeySource {
  std::string flag_prefix;  // errors name the flag PREFIX-file or PREFIX-command
  std::string file;
  std::string command;              // for the shell, if `file` is empty
  std::chrono::seconds timeout{0};  // after which the command is killed; 0: never
};

// 64 hexadecimal digits per line. None if the source has neither a file nor a command.
absl::StatusOr<std::vector<Key256>> ReadMasterKeys(const KeySource& source);

}  // namespace kvd
