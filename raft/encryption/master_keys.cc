#include "raft/encryption/master_keys.h"

#include <cstdio>
#include <cstring>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "proto/util/hex.h"
#include "raft/runtime/durable_file.h"

namespace kvd {

absl::StatusOr<std::vector<Key256>> ReadMasterKeys(const std::string& flag_prefix,
                                                   const std::string& file,
                                                   const std::string& command) {
  std::vector<Key256> keys;
  if (file.empty() && command.empty()) return keys;
  std::string flag = flag_prefix + (file.empty() ? "-command" : "-file " + file);
  FILE* in = file.empty() ? popen(command.c_str(), "re") : std::fopen(file.c_str(), "re");
  if (in == nullptr) return FileError(flag);
  std::string text(64 << 10, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), in));
  if ((file.empty() ? pclose(in) : std::fclose(in)) != 0)
    return absl::UnavailableError(flag + " has failed");
  bool valid = true;
  for (absl::string_view key : absl::StrSplit(absl::StripPrefix(text, "\xef\xbb\xbf"),
                                              absl::ByAnyChar(" \t\r\n"), absl::SkipEmpty())) {
    std::optional<std::string> decoded = FromHex({key.data(), key.size()});
    valid = valid && decoded && decoded->size() == sizeof(Key256);
    if (valid) std::memcpy(keys.emplace_back().data(), decoded->data(), sizeof(Key256));
  }
  if (valid && !keys.empty()) return keys;
  return absl::InvalidArgumentError(
      flag + " must provide 64 hexadecimal digits per line, as printed by openssl rand -hex 32");
}

}  // namespace kvd
