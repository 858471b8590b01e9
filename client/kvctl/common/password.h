// Passwords come from a file or the terminal: other users of a machine can read command lines.
#pragma once

#include <unistd.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "proto/foundation/tls/pem.h"

namespace kvd::kvctl {

// From `file`, which `flag` has named; without one the terminal is asked.
inline absl::StatusOr<std::string> ReadPassword(const char* flag, const std::string& file,
                                                const std::string& prompt) {
  if (!file.empty()) return tls::ReadSecret(file == "-" ? "/dev/stdin" : file);
  const char* typed = isatty(STDERR_FILENO) != 0 ? getpass((prompt + ": ").c_str()) : nullptr;
  if (typed != nullptr && *typed != '\0') return std::string(typed);
  return absl::InvalidArgumentError(
      absl::StrCat("no password was entered: specify a file with ", flag));
}

}  // namespace kvd::kvctl
