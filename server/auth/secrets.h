// Password hashes and signatures, by OpenSSL. Thread-safe.
//
//   password hash = 1 (1 B) salt (16 B) scrypt(password, salt, N = 2^15, r = 8, p = 1) (32 B)
#pragma once

#include <string>
#include <string_view>

namespace kvd::acl {

inline constexpr size_t kPasswordBytesMin = 8;
inline constexpr size_t kPasswordBytesMax = 1024;

// From the system's generator: not for code that runs in the simulator.
std::string SecretBytes(size_t count);

// Each of these two takes 32 MiB and about 0.1 s: not on a loop. A malformed or empty hash matches
// no password, and takes as long.
std::string HashPassword(std::string_view password);
bool MatchesPassword(std::string_view hash, std::string_view password);
bool IsPasswordHash(std::string_view hash);

std::string Sha256(std::string_view bytes);
// HMAC-SHA-256.
std::string Sign(std::string_view key, std::string_view bytes);
// Its time does not depend on where the two differ.
bool SameSecret(std::string_view a, std::string_view b);

}  // namespace kvd::acl
