#include "client/tools/targets/maintenance.h"

#include <atomic>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "client/tools/targets/chain_hold.h"
#include "proto/archive/frame_reader.h"
#include "proto/archive/marker.h"
#include "proto/archive/parallel.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::backup {
namespace {

absl::StatusOr<std::vector<std::string>> NamesOfManifests(const Archive& archive) {
  auto links = ListLinks(archive);
  if (!links.ok()) return links.status();
  if (links->empty()) return absl::NotFoundError(archive.objects->PathOf("") + " holds no backup");
  std::vector<std::string> names;
  std::set<uint64_t> chains;
  for (const Link& link : *links) {
    names.push_back(link.manifest_name());
    if (link.chain == 0 || !chains.insert(link.chain).second) continue;
    auto hashes = archive.objects->List(HashFolder(link.chain), "");
    if (!hashes.ok()) return hashes;
    for (const std::string& name : *hashes) {
      if (TimestampIn(name, "") != 0) names.push_back(HashFolder(link.chain) + name);
    }
  }
  return names;
}

// Returns the ID of the key that the object had; empty: none.
absl::StatusOr<std::string> RekeyObject(const Archive& archive, const std::string& name,
                                        const std::string& key) {
  const std::string path = archive.objects->PathOf(name);
  absl::StatusOr<std::string> bytes = ReadObject(archive.objects.get(), name);
  // Its chain has just expired.
  if (absl::IsNotFound(bytes.status())) return key;
  absl::StatusOr<Manifest> manifest = bytes.ok() ? DecodeEnvelope(*bytes, path) : bytes.status();
  if (!manifest.ok()) return manifest.status();
  std::string previous = KeyIdOf(manifest->wrapped_key());
  if (previous.empty() || previous == key) return previous;
  manifest = DecodeManifest(*bytes, path, archive.keys.get());
  bytes = manifest.ok() ? EncodeManifest(*manifest, archive.keys.get()) : manifest.status();
  if (!bytes.ok()) return bytes;
  if (KeyIdOf(DecodeEnvelope(*bytes, path)->wrapped_key()) != key)
    return absl::FailedPreconditionError("the first key is not the same on all stores yet");
  absl::Status written = archive.objects->Put(name, *bytes);
  if (!written.ok()) return written;
  return previous;
}

absl::Status RekeyMarker(const Archive& archive) {
  absl::StatusOr<Marker> marker = ReadMarker(archive.objects.get());
  if (!marker.ok() || marker->wrapped_key().empty()) return marker.status();
  absl::Status known = CheckMarkerKey(archive, *marker);
  return known.ok() ? WriteMarker(archive, &*marker) : known;
}

// Returns the timestamp of the oldest of them; 0 if there are fewer than `count`.
absl::StatusOr<uint64_t> VerifyNewestFull(const std::vector<Link>& links, uint64_t count) {
  for (auto link = links.rbegin(); link != links.rend(); ++link) {
    if (link->partial || !link->full()) continue;
    Link full = *link;
    absl::Status intact = LoadLinks({&full, 1});
    if (intact.ok()) intact = VerifyRows(full);
    if (!intact.ok()) return intact;
    if (--count == 0) return full.timestamp;
  }
  return 0;
}

// The backups of one cluster do not replace those of another one. Only the envelopes are read,
// because the key of an old chain may be gone.
absl::Status CheckOneCluster(const std::vector<Link>& links) {
  std::map<uint64_t, std::string> folders;  // one of each cluster, by its ID
  for (const std::vector<Link>& chain : SplitIntoChains(links)) {
    const Link& first = chain.front();
    auto bytes = ReadObject(first.archive.objects.get(), first.manifest_name());
    if (!bytes.ok() && !absl::IsNotFound(bytes.status()) && !IsArchived(bytes.status()))
      return bytes.status();
    if (const auto manifest = DecodeEnvelope(bytes.value_or(""), first.path); manifest.ok())
      folders.emplace(manifest->cluster_id(), first.folder);
  }
  if (folders.size() < 2) return absl::OkStatus();
  const auto &one = *folders.begin(), &other = *folders.rbegin();
  return absl::FailedPreconditionError(
      absl::StrCat("the target has backups of two clusters: ", one.second, " is of cluster ",
                   one.first, ", and ", other.second, " of cluster ", other.first,
                   "; nothing was deleted. Move the folders of one cluster to another target"));
}

}  // namespace

absl::Status VerifyLinks(std::vector<Link>* links) {
  if (links->empty()) return absl::OkStatus();
  // Each backup is read ahead too.
  size_t extra_threads = links->front().archive.reads_ahead / 3;
  absl::Status status = ForEachInParallel(links->size(), extra_threads, [links](size_t i) {
    Link& link = (*links)[i];
    absl::Status read = LoadLinks({&link, 1});
    if (read.ok() && !link.partial && link.damage.ok()) read = VerifyRows(link);
    KeepSummary(&link);
    if (!absl::IsDataLoss(read) && !IsArchived(read)) return read;
    link.damage = read;
    return absl::OkStatus();
  });
  std::map<uint64_t, const Link*> previous;  // by Link::chain
  for (Link& link : *links) {
    if (link.partial) continue;
    const Link* before = std::exchange(previous[link.chain], &link);
    if (!link.damage.ok() || link.full()) continue;
    if (before != nullptr && IsArchived(before->damage)) {
      link.damage = before->damage;
      continue;
    }
    link.damage = before != nullptr && !before->damage.ok()
                      ? absl::DataLossError(link.path + " follows a backup that is corrupt")
                      : CheckFollows(link, before);
  }
  return status;
}

absl::StatusOr<std::vector<Link>> PruneLinks(const Archive& archive, const std::vector<Link>& links,
                                             uint64_t keep, std::set<std::string>* planned) {
  if (absl::Status one = CheckOneCluster(links); !one.ok()) return one;
  absl::StatusOr<uint64_t> oldest_kept = VerifyNewestFull(links, keep);
  if (!oldest_kept.ok()) return oldest_kept.status();
  auto is_kept = [&oldest_kept](const Link& link) {
    return (link.chain != 0 ? link.chain : link.timestamp) >= *oldest_kept;
  };
  std::vector<Link> ahead;
  std::set<std::string> spared;
  for (auto link = links.rbegin(); link != links.rend() && (link->partial || !is_kept(*link));
       ++link) {
    if (link->chain != 0 && !link->partial && spared.insert(link->folder).second)
      ahead.push_back(*link);
  }
  // The listing also has the chains without a manifest, which an interruption has left.
  auto folders = archive.objects->List("", "");
  if (!folders.ok()) return folders.status();
  std::vector<std::string> removed;
  for (auto folder = folders->rbegin(); folder != folders->rend(); ++folder) {
    const uint64_t timestamp = TimestampIn(*folder, kChainSuffix) +
                               TimestampIn(*folder, ".backup/") + TimestampIn(*folder, ".partial/");
    if (timestamp == 0 || timestamp >= *oldest_kept || spared.contains(*folder)) continue;
    absl::StatusOr<bool> held = IsHeld(archive.objects.get(), timestamp, WallTimestamp());
    if (!held.ok()) return held.status();
    if (*held) {
      return absl::FailedPreconditionError(absl::StrCat(
          "a restore or a verification is reading the chain that began at ", TimeOf(timestamp),
          "; nothing was deleted. If it was killed, its hold expires within 10 minutes"));
    }
    removed.push_back(*folder);
  }
  if (planned != nullptr) {
    planned->insert(removed.begin(), removed.end());
    return ahead;
  }
  // The newest first: an interruption leaves whole chains.
  for (const std::string& folder : removed) {
    absl::Status status = RemoveFolder(archive.objects.get(), folder);
    if (!status.ok()) return status;
  }
  return ahead;
}

absl::StatusOr<RekeyCounts> Rekey(const Archive& archive) {
  absl::StatusOr<std::string> key = archive.keys->KeyId();
  if (!key.ok()) return key.status();
  if (key->empty()) return absl::FailedPreconditionError("there is no backup key to encrypt with");
  std::set<std::string> seen;
  std::atomic<uint64_t> rekeyed = 0, current = 0, unencrypted = 0;
  absl::Status defect;
  Mutex mutex;
  // A backup that was completed during the first pass may have the previous key.
  for (int pass = 0; pass < 2; ++pass) {
    auto names = NamesOfManifests(archive);
    if (!names.ok()) return names.status();
    std::erase_if(*names, [&seen](const std::string& name) { return !seen.insert(name).second; });
    absl::Status status = ForEachInParallel(names->size(), archive.reads_ahead, [&](size_t i) {
      absl::StatusOr<std::string> previous = RekeyObject(archive, (*names)[i], *key);
      if (previous.ok())
        ++(previous->empty() ? unencrypted : *previous == *key ? current : rekeyed);
      if (!absl::IsDataLoss(previous.status()) && !absl::IsFailedPrecondition(previous.status()))
        return previous.status();
      // One unreadable manifest must not leave the others under the old key.
      MutexLock lock(&mutex);
      defect.Update(previous.status());
      return absl::OkStatus();
    });
    if (!status.ok()) return status;
  }
  defect.Update(RekeyMarker(archive));
  if (!defect.ok()) {
    return WithSuffix(defect, "; the ", rekeyed + current,
                      " readable manifests have the first key now");
  }
  return RekeyCounts{rekeyed, current, unencrypted};
}

}  // namespace kvd::backup
