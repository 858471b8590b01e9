#include "proto/archive/catalog.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "proto/archive/parallel.h"
#include "proto/archive/segment_writer.h"
#include "proto/types/timestamp_text.h"

namespace kvd::backup {
namespace {

absl::Status LoadLink(Link* link) {
  if (link->loaded) return absl::OkStatus();
  ObjectStore* objects = link->archive.objects.get();
  std::string path = objects->PathOf(link->manifest_name());
  absl::StatusOr<std::string> bytes = ReadObject(objects, link->manifest_name());
  if (absl::IsNotFound(bytes.status())) {
    bytes = absl::DataLossError(path + " is missing");
  } else if (!bytes.ok() && !IsArchived(bytes.status())) {
    return bytes.status();
  }
  absl::StatusOr<Manifest> manifest =
      bytes.ok() ? DecodeManifest(*bytes, path, link->archive.keys.get()) : bytes.status();
  if (manifest.ok()) {
    link->manifest = *std::move(manifest);
    if (link->manifest.timestamp() != link->timestamp ||
        (link->chain != 0 && link->full() != (link->manifest.after() == 0)))
      link->damage = absl::DataLossError(path + " belongs to another backup");
  } else if (absl::IsDataLoss(manifest.status()) || absl::IsFailedPrecondition(manifest.status())) {
    link->damage = manifest.status();
  } else {
    return manifest.status();
  }
  link->loaded = true;
  return absl::OkStatus();
}

// Loads in batches, so that the users of only a few manifests are in memory.
absl::Status LoadChain(std::vector<Link>* chain) {
  constexpr size_t kBatch = 64;
  for (size_t i = 0; i < chain->size(); ++i) {
    Link& link = (*chain)[i];
    absl::Status status;
    if (i % kBatch == 0) status = LoadLinks({&link, std::min(kBatch, chain->size() - i)});
    status.Update(link.damage);
    if (status.ok() && !link.full()) status = CheckFollows(link, i == 0 ? nullptr : &link - 1);
    if (!status.ok()) return status;
    if (i + 1 == chain->size()) break;
    link.manifest.clear_access();
    link.manifest.mutable_continuous_jobs()->DeleteSubrange(0,
                                                            link.manifest.continuous_jobs_size());
  }
  return absl::OkStatus();
}

// An incremental backup covers the time since its predecessor, even if that one is missing.
bool Covers(const std::vector<Link>& chain, uint64_t at) {
  const Link& first = chain.front();
  uint64_t from = first.chain != 0 ? first.chain : first.full() ? first.timestamp : 0;
  return from <= at && at <= chain.back().timestamp;
}

// kvctl writes a backup's manifest before its data. Data beyond the last manifest therefore shows
// an incomplete copy, and gets a link whose manifest is missing.
absl::StatusOr<std::vector<Link>> ListNewestChain(const Archive& archive, uint64_t chain) {
  // The data is listed first, because a backup can begin meanwhile.
  auto objects = archive.objects->List(DataFolder(chain), "");
  auto links = objects.ok() ? ListChain(archive, chain, /*with_partial=*/true) : objects.status();
  if (!links.ok()) return links;
  for (const std::string& name : *objects) {
    const uint64_t timestamp = TimestampIn(name.substr(0, name.find('-')), "");
    if (timestamp > (links->empty() ? 0 : links->back().timestamp) &&
        name.starts_with(SegmentPrefix(timestamp) + kLocalSegmentTag))
      links->push_back(LinkInChain(archive, chain, timestamp, /*partial=*/false));
  }
  return links;
}

}  // namespace

Link LinkInChain(const Archive& archive, uint64_t chain, uint64_t timestamp, bool partial) {
  Link link{.archive = archive,
            .folder = ChainFolder(chain),
            .chain = chain,
            .timestamp = timestamp,
            .partial = partial};
  link.path = archive.objects->PathOf(link.manifest_name());
  return link;
}

absl::StatusOr<std::vector<Link>> ListChain(const Archive& archive, uint64_t chain,
                                            bool with_partial) {
  auto names = archive.objects->List(ManifestFolder(chain), "");
  if (!names.ok()) return names.status();
  std::vector<Link> links;
  for (const std::string& name : *names) {
    const bool partial = with_partial && name.ends_with(kPartialSuffix);
    const uint64_t timestamp = TimestampIn(name, partial ? kPartialSuffix : "");
    // A copy of the directory can have both manifests of a backup. The complete one sorts first.
    if (timestamp != 0 && (links.empty() || links.back().timestamp != timestamp))
      links.push_back(LinkInChain(archive, chain, timestamp, partial));
  }
  return links;
}

absl::StatusOr<std::vector<Link>> ListLinks(const Archive& archive) {
  auto names = archive.objects->List("", "");
  if (!names.ok()) return names.status();
  std::vector<Link> links;
  for (const std::string& name : *names) {
    uint64_t whole = TimestampIn(name, ".backup/"), partial = TimestampIn(name, ".partial/");
    if (whole == 0 && partial == 0) continue;
    links.push_back({.archive = archive,
                     .folder = name,
                     .path = archive.objects->PathOf(name.substr(0, name.size() - 1)),
                     .timestamp = whole + partial,
                     .partial = partial != 0});
  }
  absl::Status loaded = LoadLinks(links);
  if (!loaded.ok()) return loaded;
  // In a target with a marker, the newest chain is the stores'.
  bool may_be_local = std::ranges::count(*names, kMarkerName) == 0;
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    const uint64_t id = TimestampIn(*name, kChainSuffix);
    if (id == 0) continue;
    auto chain = std::exchange(may_be_local, false) ? ListNewestChain(archive, id)
                                                    : ListChain(archive, id, /*with_partial=*/true);
    if (!chain.ok()) return chain;
    std::move(chain->begin(), chain->end(), std::back_inserter(links));
  }
  auto is_inside = [](const std::string& name) {
    return name == "MANIFEST" || name == "manifests/";
  };
  if (links.empty() && std::any_of(names->begin(), names->end(), is_inside)) {
    return absl::InvalidArgumentError(
        archive.objects->PathOf("") +
        " is a single backup: name its parent directory, and select it with --at");
  }
  std::sort(links.begin(), links.end(), [](const Link& a, const Link& b) {
    return std::tie(a.timestamp, a.chain) < std::tie(b.timestamp, b.chain);
  });
  return links;
}

absl::Status LoadLinks(std::span<Link> links) {
  return ForEachInParallel(links.size(), links.empty() ? 0 : links.front().archive.reads_ahead,
                           [links](size_t i) { return LoadLink(&links[i]); });
}

void KeepSummary(Link* link) {
  link->manifest.clear_access();
  link->manifest.clear_continuous_jobs();
  link->manifest.clear_segments();
  link->manifest.clear_hashes();
  // A cleared repeated field keeps its memory.
  link->manifest = Manifest(link->manifest);
}

absl::Status LoadSummaries(std::span<Link> links) {
  return ForEachInParallel(links.size(), links.empty() ? 0 : links.front().archive.reads_ahead,
                           [links](size_t i) {
                             absl::Status loaded = LoadLink(&links[i]);
                             KeepSummary(&links[i]);
                             return loaded;
                           });
}

absl::Status CheckFollows(const Link& link, const Link* previous) {
  if (previous != nullptr && link.chain != 0 && previous->timestamp > link.manifest.after()) {
    return absl::DataLossError(absl::StrCat(
        link.path, " follows the backup ", link.manifest.after(), ", but ", previous->path,
        " lies between them, as after two copies of a chain were extended and merged"));
  }
  if (previous == nullptr || previous->timestamp != link.manifest.after()) {
    return absl::DataLossError(absl::StrCat(link.path, " follows the backup ",
                                            link.manifest.after(), ", which is missing"));
  }
  if (IsEncrypted(link.manifest) != IsEncrypted(previous->manifest)) {
    return absl::DataLossError(
        absl::StrCat("only one of ", previous->path, " and ", link.path, " is encrypted"));
  }
  return absl::OkStatus();
}

std::vector<std::vector<Link>> SplitIntoChains(const std::vector<Link>& links) {
  std::vector<std::vector<Link>> chains;
  std::map<uint64_t, size_t> open;  // index in `chains`, by Link::chain
  for (const Link& link : links) {
    if (link.partial) continue;
    if (!open.contains(link.chain) || (link.chain == 0 && link.full())) {
      open[link.chain] = chains.size();
      chains.emplace_back();
    }
    chains[open[link.chain]].push_back(link);
  }
  return chains;
}

absl::StatusOr<std::vector<Link>> ChainTo(const std::vector<Link>& links, uint64_t at) {
  std::vector<std::vector<Link>> chains = SplitIntoChains(links);
  if (chains.empty()) {
    return absl::NotFoundError(
        absl::StrCat(links.empty() ? "the target" : links.front().archive.objects->PathOf(""),
                     " holds no complete backup"));
  }
  uint64_t newest = 0;
  for (const auto& chain : chains) newest = std::max(newest, chain.back().timestamp);
  if (at == 0) at = newest;
  auto covering = std::find_if(chains.rbegin(), chains.rend(),
                               [at](const auto& chain) { return Covers(chain, at); });
  auto reaches = [at](const Link& link) { return !link.partial && link.timestamp >= at; };
  if (covering == chains.rend()) {
    uint64_t nearest =
        at > newest ? newest : std::find_if(links.begin(), links.end(), reaches)->timestamp;
    return absl::OutOfRangeError(
        absl::StrCat("no backup covers ", TimeOf(at), "; the ", at > newest ? "newest" : "next",
                     " one has the timestamp ", nearest, ", ", TimeOf(nearest)));
  }
  std::vector<Link> chain = std::move(*covering);
  chain.erase(std::find_if(chain.begin(), chain.end(), reaches) + 1, chain.end());
  absl::Status loaded = LoadChain(&chain);
  if (!loaded.ok()) return loaded;
  return chain;
}

absl::StatusOr<std::vector<Link>> ChainOfOneCluster(const std::vector<Link>& links, uint64_t at) {
  absl::StatusOr<std::vector<Link>> chosen = ChainTo(links, at);
  if (!chosen.ok()) return chosen;
  const Link& last = chosen->back();
  std::vector<std::vector<Link>> chains = SplitIntoChains(links);
  for (auto chain = chains.rbegin(); chain != chains.rend(); ++chain) {
    Link& other = chain->back();
    if (other.path == last.path || at == last.timestamp || (at != 0 && !Covers(*chain, at)))
      continue;
    if (absl::Status loaded = LoadLink(&other); !loaded.ok()) return loaded;
    if (!other.damage.ok() || other.manifest.cluster_id() == last.manifest.cluster_id()) continue;
    if (at == other.timestamp) return ChainTo(*chain, at);
    return absl::FailedPreconditionError(
        absl::StrCat("the target has backups of two clusters: choose --at ", last.timestamp,
                     " for cluster ", last.manifest.cluster_id(), ", or --at ", other.timestamp,
                     " for cluster ", other.manifest.cluster_id()));
  }
  return chosen;
}

absl::StatusOr<Manifest> RecordsAt(const std::vector<Link>& links, const Link& last, uint64_t at) {
  auto history = [](const Manifest& manifest) {
    return std::tuple(manifest.cluster_id(), manifest.history().nonce(),
                      manifest.history().recovered_at(), IsEncrypted(manifest));
  };
  auto found = std::find_if(links.begin(), links.end(), [&](const Link& link) {
    return link.chain != 0 && !link.partial && link.chain < last.chain && link.timestamp >= at;
  });
  if (at == 0 || found == links.end()) return last.manifest;
  Link earlier = *found;
  if (absl::Status loaded = LoadLink(&earlier); !loaded.ok()) return loaded;
  bool covers = earlier.damage.ok() && earlier.manifest.after() < at &&
                history(earlier.manifest) == history(last.manifest);
  return covers ? earlier.manifest : last.manifest;
}

std::string TimeOf(uint64_t timestamp) { return TimeText(Timestamp(timestamp)); }

}  // namespace kvd::backup
