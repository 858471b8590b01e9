#include "server/backup/agent/marker.h"

#include "absl/strings/str_cat.h"
#include "proto/util/codec.h"
#include "proto/util/crc32c.h"

namespace kvd::backup {
namespace {

using internal::v1::TargetMarker;

// Empty if it is missing or corrupt.
absl::StatusOr<TargetMarker> ReadMarker(ObjectStore* objects) {
  absl::StatusOr<std::string> bytes = ReadObject(objects, kMarkerName);
  if (absl::IsNotFound(bytes.status())) return TargetMarker();
  if (!bytes.ok()) return bytes.status();
  Reader reader(*bytes);
  uint32_t crc = reader.Fixed32();
  TargetMarker marker;
  bool intact = reader.ok() && crc == Crc32c(reader.rest()) &&
                marker.ParseFromString(std::string(reader.rest()));
  return intact ? marker : TargetMarker();
}

absl::StatusOr<bool> HasKey(const Archive& archive, bool required) {
  absl::StatusOr<std::string> id = archive.keys->KeyId();
  if (!id.ok()) return id.status();
  if (!id->empty() || !required) return !id->empty();
  return absl::FailedPreconditionError(
      "the backups are encrypted, and the store has neither --backup-key-file nor "
      "--backup-key-command");
}

}  // namespace

absl::StatusOr<internal::v1::ChainHandle> ClaimTarget(const Archive& archive, TargetMarker own,
                                                      bool encrypted) {
  absl::StatusOr<bool> has_key = HasKey(archive, encrypted);
  if (!has_key.ok()) return has_key.status();
  absl::StatusOr<TargetMarker> found = ReadMarker(archive.objects.get());
  if (!found.ok()) return found.status();
  if (found->token() != 0 && found->cluster_id() != own.cluster_id()) {
    return absl::FailedPreconditionError(
        absl::StrCat(archive.objects->PathOf(""), " holds backups of cluster ", found->cluster_id(),
                     ", and this is cluster ", own.cluster_id(), ": use another prefix or folder"));
  }
  if (found->token() != 0 && found->cluster_nonce() == own.cluster_nonce())
    own.set_token(found->token());
  // Also if it is unchanged: a chain must not begin, and pin history, unless the target is
  // writable.
  std::string message = own.SerializeAsString();
  std::string checksum;
  Writer(&checksum).Fixed32(Crc32c(message));
  absl::Status written = archive.objects->Put(kMarkerName, checksum + message);
  if (!written.ok()) return written;
  internal::v1::ChainHandle chain;
  chain.set_token(own.token());
  chain.set_encrypted(*has_key);
  return chain;
}

absl::Status CheckTarget(const Archive& archive, const internal::v1::ChainHandle& chain) {
  absl::StatusOr<bool> has_key = HasKey(archive, chain.encrypted());
  if (!has_key.ok()) return has_key.status();
  if (*has_key != chain.encrypted()) return absl::AbortedError("encryption was enabled");
  absl::StatusOr<TargetMarker> found = ReadMarker(archive.objects.get());
  if (!found.ok()) return found.status();
  if (found->token() == chain.token()) return absl::OkStatus();
  return absl::AbortedError(absl::StrCat(
      archive.objects->PathOf(kMarkerName), found->token() == 0 ? " is missing" : " has changed",
      ": the target was emptied, is not shared by all stores, or is used by another cluster"));
}

}  // namespace kvd::backup
