#include "proto/archive/local_keyring.h"

#include <openssl/sha.h>

#include <filesystem>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "proto/archive/cipher.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::backup {
namespace {

constexpr size_t kKeyIdBytes = 8;
constexpr char kWrapContext[] = "kvd backup key";
constexpr std::chrono::seconds kCommandOutputKept(60);

std::string IdOfKey(const std::string& key) {
  std::string input = kWrapContext + key;
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const uint8_t*>(input.data()), input.size(),
         reinterpret_cast<uint8_t*>(digest.data()));
  return digest.substr(0, kKeyIdBytes);
}

}  // namespace

std::string KeyIdOf(std::string_view wrapped) {
  return absl::BytesToHexString(ToAbsl(wrapped.substr(0, kKeyIdBytes)));
}

absl::StatusOr<std::vector<LocalKeyring::MasterKey>> LocalKeyring::Read(
    std::chrono::seconds age_max) {
  const auto called_at = std::chrono::steady_clock::now();
  MutexLock lock(&mutex_);
  // Callers that have waited for a command share its failure, so that a hang delays them only once.
  if (!source_.command.empty() &&
      (cached_.ok() ? std::chrono::steady_clock::now() - cached_at_ < age_max
                    : cached_at_ > called_at))
    return cached_;
  auto keys = ReadMasterKeys(source_);
  // An unnamed pipe, as in --key-file <(command), is empty after the first read.
  std::error_code error;
  if (!keys.ok() && cached_.ok() && std::filesystem::is_fifo(source_.file, error)) return cached_;
  cached_at_ = std::chrono::steady_clock::now();
  // Not FAILED_PRECONDITION, which says that a backup's key is missing.
  if (!keys.ok()) return cached_ = absl::InvalidArgumentError(keys.status().message());
  cached_.emplace();
  for (const Key256& key : *keys) {
    std::string bytes(key.begin(), key.end());
    cached_->push_back({IdOfKey(bytes), bytes});
  }
  return cached_;
}

absl::StatusOr<std::string> LocalKeyring::KeyId() {
  // A rotation must see a new first key at once.
  auto keys = Read(std::chrono::seconds(0));
  if (!keys.ok()) return keys.status();
  return keys->empty() ? "" : KeyIdOf(keys->front().id);
}

absl::StatusOr<std::string> LocalKeyring::Wrap(const std::string& key) {
  auto keys = Read(kCommandOutputKept);
  if (!keys.ok()) return keys.status();
  if (keys->empty()) return "";
  std::string wrapped = keys->front().id;
  AppendEncrypted(keys->front().bytes, kWrapContext, key, &wrapped);
  return wrapped;
}

absl::StatusOr<std::string> LocalKeyring::Unwrap(const std::string& wrapped) {
  std::string ids;
  for (std::chrono::seconds age_max : {kCommandOutputKept, std::chrono::seconds(1)}) {
    auto keys = Read(age_max);
    if (!keys.ok()) return keys.status();
    ids.clear();
    for (const MasterKey& master : *keys) {
      absl::StrAppend(&ids, ids.empty() ? "" : ", ", KeyIdOf(master.id));
      if (!wrapped.starts_with(master.id)) continue;
      auto key = Decrypt(master.bytes, kWrapContext, wrapped.substr(kKeyIdBytes));
      if (!key) return absl::DataLossError("its key is corrupt");
      return *key;
    }
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "it is encrypted with the key of ID ", KeyIdOf(wrapped), ", and ",
      ids.empty() ? absl::StrCat("no key is given: use ", source_.flag_prefix, "-file or ",
                                 source_.flag_prefix, "-command")
                  : absl::StrCat(source_.flag_prefix, source_.file.empty() ? "-command" : "-file",
                                 " has a wrong key, of ID ", ids)));
}

}  // namespace kvd::backup
