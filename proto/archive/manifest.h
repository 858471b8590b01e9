// The stored form of manifests, and of the indexes and hashes that share it. Thread-safe.
//
//   file = crc32c (4 B) BackupManifest
#pragma once

#include <string>
#include <string_view>

#include "kvd/internal/v1/backup.pb.h"
#include "proto/archive/keyring.h"

namespace kvd::backup {

using Manifest = internal::v1::BackupManifest;
inline constexpr uint32_t kFormat = 2;

// Encrypted if `keys` is not null: FAILED_PRECONDITION if it then has no key.
absl::StatusOr<std::string> EncodeManifest(const Manifest& manifest, Keyring* keys);

// The fields that can be read without a key. Errors begin with `path`: DATA_LOSS, or
// FAILED_PRECONDITION for a newer format.
absl::StatusOr<Manifest> DecodeEnvelope(std::string_view bytes, const std::string& path);
// All fields. `wrapped_key` remains set if the manifest was encrypted. Also fails as Unwrap does.
absl::StatusOr<Manifest> DecodeManifest(std::string_view bytes, const std::string& path,
                                        Keyring* keys);

// Records the job's output, and its definition unless the definitions would exceed 2 MiB.
void AddContinuousJob(v1::JobSpec job, Manifest* manifest);
// The job to submit where its output exists as ordinary keys, and its input may have become empty.
v1::JobSpec AsRestoredJob(v1::JobSpec job);

inline bool IsEncrypted(const Manifest& manifest) { return !manifest.wrapped_key().empty(); }
// Whether kvctl has made the backup, and not the stores.
inline bool IsLocal(const Manifest& manifest) { return !manifest.pin().empty(); }

}  // namespace kvd::backup
