#include "server/backup/agent/target_task.h"

#include "proto/archive/manifest.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/backup/agent/commit_backup.h"
#include "server/backup/agent/target_claim.h"

namespace kvd::backup {
namespace {

// Clients reach only the objects of backups, whatever else the target holds.
absl::Status CheckNames(const TaskRequest& request) {
  std::vector<std::string> names(request.erase().names().begin(), request.erase().names().end());
  if (!request.list().folder().empty()) names.push_back(request.list().folder());
  if (request.has_get()) names.push_back(request.get().name());
  if (request.has_put()) names.push_back(request.put().name());
  for (const std::string& name : names) {
    if (!IsArchiveName(name))
      return absl::InvalidArgumentError(Printable(name) + " is not the name of a backup's object");
  }
  if (request.has_get() && (request.get().length() == 0 || request.get().length() > kReadBytesMax))
    return LimitError("get.length", kReadBytesMax, request.get().length(), "bytes");
  return absl::OkStatus();
}

// A bucket with versioning can list folders whose objects are all deleted.
absl::StatusOr<bool> HasObjects(ObjectStore* objects, const std::string& folder) {
  auto entries = objects->List(folder, "");
  if (!entries.ok()) return entries.status();
  for (const std::string& entry : *entries) {
    absl::StatusOr<bool> found = entry.ends_with('/') ? HasObjects(objects, folder + entry) : true;
    if (!found.ok() || *found) return found;
  }
  return false;
}

// False if the chain is empty, or is known to be a local backup or to belong to another cluster.
absl::StatusOr<bool> IsOwnChain(ObjectStore* objects, uint64_t chain, uint64_t cluster_id) {
  auto bytes = ReadObject(objects, ManifestFolder(chain) + TimestampName(chain));
  if (absl::IsNotFound(bytes.status())) return HasObjects(objects, ChainFolder(chain));
  if (!bytes.ok() && !IsArchived(bytes.status())) return bytes.status();
  absl::StatusOr<Manifest> full = DecodeEnvelope(bytes.value_or(""), "");
  return !full.ok() || (full->cluster_id() == cluster_id && !IsLocal(*full));
}

// A hold must not create a chain's folder again, which would hide a missing mount or a deletion.
absl::Status PutForClient(ObjectStore* objects, const TaskRequest::Put& put) {
  const std::string folder = put.name().substr(0, put.name().find('/') + 1);
  if (put.name().starts_with(HoldFolder(TimestampIn(folder, kChainSuffix)))) {
    auto entries = objects->List(folder, "");
    if (!entries.ok()) return entries.status();
    if (entries->empty()) return absl::NotFoundError(objects->PathOf(folder) + " is missing");
  }
  return objects->Put(put.name(), put.data());
}

}  // namespace

absl::StatusOr<uint64_t> TargetTask::Step() {
  done_ = true;
  absl::Status status = CheckNames(request_);
  if (status.ok()) status = Run();
  if (!status.ok()) return status;
  return result_.data().size();
}

absl::Status TargetTask::Run() {
  ObjectStore* objects = archive_.objects.get();
  switch (request_.kind_case()) {
    case TaskRequest::kPrepare: {
      auto chain = ClaimTarget(archive_, marker_, request_.prepare());
      if (chain.ok()) *result_.mutable_chain() = *chain;
      return chain.status();
    }
    case TaskRequest::kCheck: return CheckTarget(archive_, request_.check());
    case TaskRequest::kCommit: return CommitBackup(archive_, request_.commit());
    case TaskRequest::kSaveHashes: return SaveHashes(request_.save_hashes());
    case TaskRequest::kPrune: return Prune(request_.prune());
    case TaskRequest::kList: return List(request_.list());
    case TaskRequest::kGet:
      return SetData(
          objects->Get(request_.get().name(), request_.get().offset(), request_.get().length()));
    case TaskRequest::kPut: return PutForClient(objects, request_.put());
    case TaskRequest::kErase:
      return objects->Delete({request_.erase().names().begin(), request_.erase().names().end()});
    case TaskRequest::kGetKeyId: return SetData(archive_.keys->KeyId());
    case TaskRequest::kWrapKey: return SetData(archive_.keys->Wrap(request_.wrap_key().key()));
    case TaskRequest::kUnwrapKey:
      return SetData(archive_.keys->Unwrap(request_.unwrap_key().wrapped()));
    default: return absl::InvalidArgumentError("the task has no known kind");
  }
}

absl::Status TargetTask::SetData(absl::StatusOr<std::string> data) {
  if (!data.ok()) return data.status();
  result_.set_data(*std::move(data));
  return absl::OkStatus();
}

absl::Status TargetTask::SaveHashes(const TaskRequest::SaveHashes& request) const {
  absl::StatusOr<Marker> marker = ReadUsableMarker(archive_);
  if (!marker.ok()) return marker.status();
  return SaveManifest(archive_, HashFolder(request.chain()), request.manifest(),
                      !marker->wrapped_key().empty());
}

absl::Status TargetTask::Prune(const TaskRequest::Prune& request) {
  auto names = archive_.objects->List("", "");
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    uint64_t chain = TimestampIn(name, kChainSuffix);
    if (chain == 0 || chain >= std::min(request.kept_chain(), request.cutoff())) continue;
    auto recent =
        archive_.objects->List(ManifestFolder(chain), TimestampName(request.cutoff() - 1));
    if (!recent.ok()) return recent.status();
    if (!recent->empty()) continue;
    absl::StatusOr<bool> own = IsOwnChain(archive_.objects.get(), chain, marker_.cluster_id());
    if (!own.ok()) return own.status();
    if (!*own) continue;
    absl::StatusOr<bool> held = IsHeld(archive_.objects.get(), chain, request.now());
    if (!held.ok()) return held.status();
    if (*held) continue;
    result_.set_chains(result_.chains() + 1);
    absl::Status removed =
        request.dry_run() ? absl::OkStatus() : RemoveFolder(archive_.objects.get(), name);
    if (!removed.ok()) return removed;
  }
  return absl::OkStatus();
}

absl::Status TargetTask::List(const TaskRequest::List& request) {
  constexpr int kNamesMax = 50'000;
  auto names = archive_.objects->List(request.folder(), request.after());
  if (!names.ok()) return names.status();
  for (std::string& name : *names) {
    // The last two let the client recognise a target that is a backup's own folder.
    bool ours =
        IsArchiveName(request.folder() + name) || name == "MANIFEST" || name == "manifests/";
    // A page cannot end with a folder.
    if (result_.names_size() >= kNamesMax && !result_.names().rbegin()->ends_with('/')) {
      result_.set_more(true);
      break;
    }
    if (ours) result_.add_names(std::move(name));
  }
  return absl::OkStatus();
}

}  // namespace kvd::backup
