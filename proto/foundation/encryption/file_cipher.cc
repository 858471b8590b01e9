#include "proto/foundation/encryption/file_cipher.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <climits>
#include <memory>

#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd {
namespace {

std::vector<Key256>& DataKeys() {
  static auto* keys = new std::vector<Key256>;
  return *keys;
}

}  // namespace

void UseDataKeys(std::vector<Key256> keys) { DataKeys() = std::move(keys); }

bool EncryptsFiles() { return !DataKeys().empty(); }

std::string FileCipher::NewHeader() {
  std::string header;
  Writer(&header).Fixed32(static_cast<uint32_t>(DataKeys().size() - 1));
  std::array<uint8_t, kHeaderBytes - 4> salt{};
  KVD_CHECK(RAND_bytes(salt.data(), salt.size()) == 1);
  return header.append(salt.begin(), salt.end());
}

FileCipher::FileCipher(std::string_view header) {
  const Key256& data_key =
      DataKeys()[std::min<size_t>(Reader(header).Fixed32(), DataKeys().size() - 1)];
  KVD_CHECK(HMAC(EVP_sha256(), data_key.data(), sizeof(Key256),
                 reinterpret_cast<const uint8_t*>(header.data()), header.size(), key_.data(),
                 nullptr) != nullptr);
}

void FileCipher::Apply(uint64_t offset, char* data, size_t size) const {
  static const EVP_CIPHER* aes = EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr);
  std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> context(EVP_CIPHER_CTX_new(),
                                                                     EVP_CIPHER_CTX_free);
  std::array<uint8_t, 16> counter{}, skipped{};
  for (size_t i = 0; i < 8; ++i) counter[15 - i] = static_cast<uint8_t>(offset / 16 >> 8 * i);
  auto apply = [&context](uint8_t* bytes, size_t count) {
    int written = 0;
    KVD_CHECK(count <= INT_MAX && EVP_EncryptUpdate(context.get(), bytes, &written, bytes,
                                                    static_cast<int>(count)) == 1);
  };
  KVD_CHECK(EVP_EncryptInit_ex(context.get(), aes, nullptr, key_.data(), counter.data()) == 1);
  apply(skipped.data(), offset % 16);
  apply(reinterpret_cast<uint8_t*>(data), size);
}

}  // namespace kvd
