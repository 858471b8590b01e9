// AES-256-GCM with random nonces. Thread-safe.
//
//   encrypted = nonce (12 B) ciphertext tag (16 B)
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kvd::backup {

inline constexpr size_t kCipherKeyBytes = 32;

std::string RandomKey();
// Appends to `out`. `context` is authenticated, but not stored. Requires: a key of kCipherKeyBytes.
void AppendEncrypted(std::string_view key, std::string_view context, std::string_view plain,
                     std::string* out);
// Nothing if the key, the context or any byte differs.
std::optional<std::string> Decrypt(std::string_view key, std::string_view context,
                                   std::string_view encrypted);

}  // namespace kvd::backup
