#include "server/auth/secrets.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "proto/foundation/base/check.h"

namespace kvd::acl {
namespace {

constexpr char kHashFormat = 1;
constexpr size_t kSaltBytes = 16;
constexpr size_t kDigestBytes = 32;

const unsigned char* In(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* Out(std::string& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

std::string HashWith(const std::string& salt, std::string_view password) {
  std::string digest(kDigestBytes, '\0');
  KVD_CHECK(EVP_PBE_scrypt(password.data(), password.size(), In(salt), salt.size(), 1 << 15, 8, 1,
                           /*maxmem=*/64 << 20, Out(digest), digest.size()) == 1);
  return kHashFormat + salt + digest;
}

}  // namespace

std::string SecretBytes(size_t count) {
  std::string bytes(count, '\0');
  KVD_CHECK(RAND_bytes(Out(bytes), static_cast<int>(count)) == 1);
  return bytes;
}

std::string HashPassword(std::string_view password) {
  return HashWith(SecretBytes(kSaltBytes), password);
}

bool MatchesPassword(std::string_view hash, std::string_view password) {
  std::string salt(kSaltBytes, '\0');
  if (IsPasswordHash(hash)) salt = hash.substr(1, kSaltBytes);
  return SameSecret(HashWith(salt, password), hash);
}

bool IsPasswordHash(std::string_view hash) {
  return hash.size() == 1 + kSaltBytes + kDigestBytes && hash[0] == kHashFormat;
}

std::string Sha256(std::string_view bytes) {
  std::string digest(kDigestBytes, '\0');
  KVD_CHECK(EVP_Digest(bytes.data(), bytes.size(), Out(digest), nullptr, EVP_sha256(), nullptr) ==
            1);
  return digest;
}

std::string Sign(std::string_view key, std::string_view bytes) {
  std::string digest(kDigestBytes, '\0');
  KVD_CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), In(bytes), bytes.size(),
                 Out(digest), nullptr) != nullptr);
  return digest;
}

bool SameSecret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace kvd::acl
