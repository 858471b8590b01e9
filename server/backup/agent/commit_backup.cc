#include "server/backup/agent/commit_backup.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "proto/archive/manifest.h"
#include "server/backup/agent/target_claim.h"

namespace kvd::backup {
namespace {

absl::StatusOr<Manifest> DecodeOrAbort(const Archive& archive, const std::string& bytes,
                                       const std::string& path) {
  absl::StatusOr<Manifest> manifest = DecodeManifest(bytes, path, archive.keys.get());
  if (absl::IsDataLoss(manifest.status()) || absl::IsFailedPrecondition(manifest.status()))
    return absl::AbortedError(manifest.status().message());
  return manifest;
}

// A store with a wrong first key can have written the previous backup.
absl::StatusOr<Manifest> ReadPrevious(const Archive& archive, uint64_t chain, uint64_t after) {
  const std::string name = ManifestFolder(chain) + TimestampName(after);
  const std::string path = archive.objects->PathOf(name);
  absl::StatusOr<std::string> bytes = ReadObject(archive.objects.get(), name);
  if (absl::IsNotFound(bytes.status())) return absl::AbortedError(path + " is missing");
  if (IsArchived(bytes.status())) return absl::AbortedError(bytes.status().message());
  if (!bytes.ok()) return bytes.status();
  return DecodeOrAbort(archive, *bytes, path);
}

// The controller's record is rolled back together with the data, so a backup that it does not know
// belongs to another history. One can also precede the previous backup, if a copy of the cluster
// has committed at the same time.
absl::Status CheckIsNext(const Archive& archive, uint64_t chain, const Manifest& manifest) {
  if (manifest.after() == 0) return absl::OkStatus();
  absl::StatusOr<Manifest> previous = ReadPrevious(archive, chain, manifest.after());
  if (!previous.ok()) return previous.status();
  auto names = archive.objects->List(ManifestFolder(chain), TimestampName(previous->after()));
  if (!names.ok()) return names.status();
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    const uint64_t found = TimestampIn(*name, "");
    if (found == 0 || found == manifest.after() || found == manifest.timestamp()) continue;
    return absl::AlreadyExistsError(absl::StrCat("the cluster has no record of backup ", found,
                                                 ", as after a rollback of its data directories"));
  }
  return absl::OkStatus();
}

// Follows the indexes from the last segment to the first.
absl::Status AddSegments(const Archive& archive, const internal::v1::BackupPart& part,
                         Manifest* manifest) {
  const int first = manifest->segments_size();
  std::string name = part.index_name();
  for (absl::StatusOr<std::string> bytes = part.index(); !bytes->empty() || !name.empty();) {
    std::string path = name.empty() ? "an index" : archive.objects->PathOf(name);
    if (!name.empty() && !IsArchiveName(name)) return absl::AbortedError(path + " is malformed");
    if (!name.empty()) bytes = ReadObject(archive.objects.get(), name);
    if (absl::IsNotFound(bytes.status())) return absl::AbortedError(path + " is missing");
    if (!bytes.ok()) return bytes.status();
    absl::StatusOr<Manifest> index = DecodeOrAbort(archive, *bytes, path);
    if (!index.ok()) return index.status();
    manifest->mutable_segments()->MergeFrom(index->segments());
    if (index->etcd_leases()) manifest->set_etcd_leases(true);
    name = index->previous_index();
    bytes->clear();
  }
  std::reverse(manifest->mutable_segments()->pointer_begin() + first,
               manifest->mutable_segments()->pointer_end());
  return absl::OkStatus();
}

// Why the chain before this full backup belongs to another history; empty if it is not known to.
absl::StatusOr<std::string> FindNewHistory(ObjectStore* objects, const Manifest& manifest) {
  auto names = objects->List("", "");
  if (!names.ok()) return names.status();
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    uint64_t chain = TimestampIn(*name, kChainSuffix);
    if (chain == 0 || chain >= manifest.timestamp()) continue;
    auto bytes = ReadObject(objects, ManifestFolder(chain) + TimestampName(chain));
    if (IsArchived(bytes.status())) break;
    if (!bytes.ok() && !absl::IsNotFound(bytes.status())) return bytes.status();
    absl::StatusOr<Manifest> previous = DecodeEnvelope(bytes.value_or(""), *name);
    if (!previous.ok()) continue;
    if (previous->history().nonce() != manifest.history().nonce())
      return absl::StrCat("the cluster was created again after backup ", chain);
    if (previous->history().recovered_at() != manifest.history().recovered_at())
      return absl::StrCat("kvctl recover or standby follow may have discarded writes of the chain ",
                          chain);
    break;
  }
  return "";
}

}  // namespace

absl::Status CommitBackup(const Archive& archive, const TaskRequest::Commit& commit) {
  Manifest manifest = commit.manifest();
  const uint64_t chain = commit.chain().id();
  absl::Status status = CheckTarget(archive, commit.chain());
  if (status.ok()) status = CheckIsNext(archive, chain, manifest);
  for (const internal::v1::BackupPart& part : commit.parts()) {
    if (status.ok()) status = AddSegments(archive, part, &manifest);
    manifest.set_rows(manifest.rows() + part.hash().rows());
    if (manifest.after() != 0) continue;
    internal::v1::RangeHash* range = manifest.add_hashes();
    *range->mutable_keys() = part.keys();
    *range->mutable_hash() = part.hash();
  }
  if (!status.ok()) return status;
  for (const auto& segment : manifest.segments())
    manifest.set_bytes(
        std::accumulate(segment.bytes().begin(), segment.bytes().end(), manifest.bytes()));
  if (manifest.after() == 0) {
    absl::StatusOr<std::string> reason = FindNewHistory(archive.objects.get(), manifest);
    if (!reason.ok()) return reason.status();
    if (!reason->empty()) manifest.set_new_history(*reason);
  }
  manifest.set_format(kFormat);
  return SaveManifest(archive, ManifestFolder(chain), manifest, commit.chain().encrypted());
}

absl::Status SaveManifest(const Archive& archive, const std::string& folder,
                          const Manifest& manifest, bool encrypted) {
  const std::string name = folder + TimestampName(manifest.timestamp());
  auto bytes = EncodeManifest(manifest, encrypted ? archive.keys.get() : nullptr);
  if (!bytes.ok()) return bytes.status();
  absl::Status written = archive.objects->Put(name, *bytes);
  if (!absl::IsFailedPrecondition(written)) return written;
  absl::StatusOr<Manifest> existing = DecodeManifest(
      ReadObject(archive.objects.get(), name).value_or(""), name, archive.keys.get());
  auto identity = [](const Manifest& of) {
    return std::tuple(of.cluster_id(), of.after(), of.timestamp(), of.rows(), of.bytes());
  };
  return existing.ok() && identity(*existing) == identity(manifest) ? absl::OkStatus() : written;
}

}  // namespace kvd::backup
