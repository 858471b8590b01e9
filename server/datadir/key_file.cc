#include "server/datadir/key_file.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::server {
namespace {

// Empty if `in` was not wrapped with this key.
std::string KeyWrap(const Key256& master, const std::string& in, bool wraps) {
  EVP_CIPHER_CTX* context = EVP_CIPHER_CTX_new();
  std::string out(in.size() + 16, '\0');
  int size = 0;
  bool done =
      EVP_CipherInit_ex(context, EVP_aes_256_wrap(), nullptr, master.data(), nullptr, wraps) == 1 &&
      EVP_CipherUpdate(context, reinterpret_cast<uint8_t*>(out.data()), &size,
                       reinterpret_cast<const uint8_t*>(in.data()),
                       static_cast<int>(in.size())) == 1;
  EVP_CIPHER_CTX_free(context);
  out.resize(done ? std::max(size, 0) : 0);
  return out;
}

std::vector<Key256> KeysIn(const std::string& bytes) {
  std::vector<Key256> keys(bytes.size() / sizeof(Key256));
  for (size_t i = 0; i < keys.size(); ++i)
    std::memcpy(&keys[i], &bytes[i * sizeof(Key256)], sizeof(Key256));
  return keys;
}

}  // namespace

absl::StatusOr<std::vector<Key256>> OpenDataKeys(const std::string& path, bool has_databases,
                                                 const std::vector<Key256>& masters) {
  auto refuse = [&path](const char* why) {
    return absl::InvalidArgumentError(absl::StrCat("--data-dir ", path, " ", why));
  };
  std::ifstream file(path + "/KEYS", std::ios::binary);
  if (!file && errno != ENOENT) return FileError(path + "/KEYS");
  std::string keys;
  if (file) {
    if (masters.empty())
      return refuse("is encrypted: use --encryption-key-file or --encryption-key-command");
    std::string wrapped = ReadAll(file);
    for (size_t i = 0; i < masters.size() && keys.empty(); ++i) {
      keys = KeyWrap(masters[i], wrapped, /*wraps=*/false);
      if (i == 0 && !keys.empty()) return KeysIn(keys);
    }
    if (keys.empty()) return refuse("is encrypted with another key, or its file KEYS is corrupt");
  } else if (masters.empty()) {
    return KeysIn("");
  } else if (has_databases) {
    return refuse(
        "holds data but no file KEYS: to encrypt a store, replace it by one with an empty "
        "directory");
  }
  Key256 added{};
  KVD_CHECK(RAND_priv_bytes(added.data(), sizeof added) == 1);
  std::string wrapped =
      KeyWrap(masters[0], keys.append(added.begin(), added.end()), /*wraps=*/true);
  KVD_CHECK(!wrapped.empty());
  absl::Status saved = ReplaceFile(path, "KEYS", wrapped);
  if (!saved.ok()) return saved;
  return KeysIn(keys);
}

}  // namespace kvd::server
