#include "proto/archive/cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>

#include "proto/foundation/base/check.h"

namespace kvd::backup {
namespace {

constexpr size_t kNonceBytes = 12;
constexpr size_t kTagBytes = 16;

const uint8_t* Unsigned(const char* bytes) { return reinterpret_cast<const uint8_t*>(bytes); }
uint8_t* Unsigned(char* bytes) { return reinterpret_cast<uint8_t*>(bytes); }

// Writes `in.size()` bytes to `out`. Encryption writes `tag`, and decryption checks it.
bool RunGcm(bool encrypts, std::string_view key, const char* nonce, std::string_view context,
            std::string_view in, char* out, char* tag) {
  std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> owned(EVP_CIPHER_CTX_new(),
                                                                   EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* gcm = owned.get();
  int size = 0;
  auto update = [&](std::string_view from, char* to) {
    return from.empty() || EVP_CipherUpdate(gcm, Unsigned(to), &size, Unsigned(from.data()),
                                            static_cast<int>(from.size())) == 1;
  };
  return EVP_CipherInit_ex(gcm, EVP_aes_256_gcm(), nullptr, Unsigned(key.data()), Unsigned(nonce),
                           encrypts ? 1 : 0) == 1 &&
         update(context, nullptr) && update(in, out) &&
         (encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag) == 1) &&
         EVP_CipherFinal_ex(gcm, Unsigned(out + in.size()), &size) == 1 &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1);
}

}  // namespace

std::string RandomKey() {
  std::string key(kCipherKeyBytes, '\0');
  KVD_CHECK(RAND_priv_bytes(Unsigned(key.data()), kCipherKeyBytes) == 1);
  return key;
}

void AppendEncrypted(std::string_view key, std::string_view context, std::string_view plain,
                     std::string* out) {
  KVD_CHECK(key.size() == kCipherKeyBytes);
  size_t start = out->size();
  out->resize(start + kNonceBytes + plain.size() + kTagBytes);
  char* nonce = out->data() + start;
  char* text = nonce + kNonceBytes;
  KVD_CHECK(RAND_bytes(Unsigned(nonce), kNonceBytes) == 1);
  KVD_CHECK(RunGcm(/*encrypts=*/true, key, nonce, context, plain, text, text + plain.size()));
}

std::optional<std::string> Decrypt(std::string_view key, std::string_view context,
                                   std::string_view encrypted) {
  if (key.size() != kCipherKeyBytes || encrypted.size() < kNonceBytes + kTagBytes)
    return std::nullopt;
  std::string plain(encrypted.size() - kNonceBytes - kTagBytes, '\0');
  std::string tag(encrypted.substr(encrypted.size() - kTagBytes));
  if (!RunGcm(/*encrypts=*/false, key, encrypted.data(), context,
              encrypted.substr(kNonceBytes, plain.size()), plain.data(), tag.data()))
    return std::nullopt;
  return plain;
}

}  // namespace kvd::backup
