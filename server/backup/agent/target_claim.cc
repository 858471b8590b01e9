#include "server/backup/agent/target_claim.h"

#include "absl/strings/str_cat.h"
#include "proto/archive/catalog.h"

namespace kvd::backup {
namespace {

// Starting again would hide a missing mount, and the loss of all earlier backups.
absl::Status MissingMarkerError(const Archive& archive) {
  return absl::FailedPreconditionError(
      archive.objects->PathOf(kMarkerName) +
      " is missing or corrupt: the target is not mounted, is not shared by all stores, or was "
      "emptied; to start again, run kvctl backup unschedule and then schedule");
}

// A cluster that was rolled back and a copy of a running cluster have the same records. They differ
// in that the original of the copy keeps writing.
absl::Status CheckIsQuiet(const Archive& archive, uint64_t after) {
  // A schedule extends at most two chains at a time.
  int chains = 2;
  auto names = archive.objects->List("", "");
  if (!names.ok()) return names.status();
  for (auto name = names->rbegin(); name != names->rend() && chains > 0; ++name) {
    if (TimestampIn(*name, kChainSuffix) == 0) continue;
    --chains;
    auto links = ListChain(archive, TimestampIn(*name, kChainSuffix));
    if (!links.ok()) return links.status();
    if (links->empty() || links->back().timestamp <= after) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        archive.objects->PathOf(""), " has recent backups of another history, up to ",
        TimeOf(links->back().timestamp),
        ": a cluster with the same ID, such as the original of a copy, may still write there"));
  }
  return absl::OkStatus();
}

// For a bucket that forbids overwrites. It may forbid the deletion too.
absl::Status WriteProbe(const Archive& archive, uint64_t random) {
  const std::string name = absl::StrCat(kProbePrefix, absl::Hex(random));
  absl::Status written = archive.objects->Put(name, "kvd");
  if (written.ok()) archive.objects->Delete({name}).IgnoreError();
  return written;
}

internal::v1::ChainHandle HandleOf(const Marker& marker) {
  internal::v1::ChainHandle chain;
  chain.set_token(marker.token());
  chain.set_encrypted(!marker.wrapped_key().empty());
  return chain;
}

}  // namespace

absl::StatusOr<internal::v1::ChainHandle> ClaimTarget(const Archive& archive, Marker own,
                                                      const TaskRequest::Prepare& request) {
  absl::StatusOr<std::string> key = archive.keys->KeyId();
  if (!key.ok()) return key.status();
  if (key->empty() && request.encrypted()) {
    return absl::FailedPreconditionError(
        "the backups are encrypted, and the store has neither --backup-key-file nor "
        "--backup-key-command");
  }
  absl::StatusOr<Marker> found = ReadMarker(archive.objects.get());
  if (!found.ok()) return found.status();
  if (found->token() == 0 && request.had_backups()) return MissingMarkerError(archive);
  if (found->token() == 0) {
    absl::Status created = WriteMarker(archive, &own, /*replaces=*/false);
    if (created.ok()) return HandleOf(own);
    // Another cluster was faster, or the marker is corrupt.
    found = absl::IsAlreadyExists(created) ? ReadMarker(archive.objects.get()) : created;
    if (!found.ok()) return found.status();
  }
  const uint64_t new_token = own.token();
  if (found->token() != 0 && found->cluster_id() != own.cluster_id()) {
    return absl::FailedPreconditionError(
        absl::StrCat(archive.objects->PathOf(""), " holds backups of cluster ", found->cluster_id(),
                     ", and this is cluster ", own.cluster_id(), ": use another prefix or folder"));
  }
  absl::Status status = CheckMarkerKey(archive, *found);
  if (found->token() != 0 && found->cluster_nonce() == own.cluster_nonce() &&
      !request.takes_over() && (request.token() == 0 || request.token() == found->token())) {
    own.set_token(found->token());
  } else if (status.ok() && found->token() != 0 && request.quiet_after() != 0) {
    status = CheckIsQuiet(archive, request.quiet_after());
  }
  if (!status.ok()) return status;
  // Also if it is unchanged: a chain must not begin, and pin history, unless the target is
  // writable.
  status = WriteMarker(archive, &own);
  bool unchanged = own.token() == found->token() && key->empty() == found->wrapped_key().empty();
  if (absl::IsFailedPrecondition(status) && unchanged && WriteProbe(archive, new_token).ok())
    return HandleOf(*found);
  if (!status.ok()) return status;
  return HandleOf(own);
}

absl::StatusOr<Marker> ReadUsableMarker(const Archive& archive) {
  absl::StatusOr<Marker> found = ReadMarker(archive.objects.get());
  if (!found.ok()) return found;
  absl::Status usable =
      found->token() == 0 ? MissingMarkerError(archive) : CheckMarkerKey(archive, *found);
  return usable.ok() ? found : usable;
}

absl::Status CheckTarget(const Archive& archive, const internal::v1::ChainHandle& chain) {
  absl::StatusOr<Marker> found = ReadUsableMarker(archive);
  if (!found.ok()) return found.status();
  if (found->token() != chain.token()) {
    return absl::AlreadyExistsError(archive.objects->PathOf(kMarkerName) +
                                    " has changed: the target was replaced, is not shared by all "
                                    "stores, or is used by another cluster");
  }
  if (chain.encrypted()) return absl::OkStatus();
  absl::StatusOr<std::string> key = archive.keys->KeyId();
  return !key.ok() || key->empty() ? key.status() : absl::AbortedError("encryption was enabled");
}

}  // namespace kvd::backup
