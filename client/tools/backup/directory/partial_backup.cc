#include "client/tools/backup/directory/partial_backup.h"

#include <algorithm>
#include <cstdio>
#include <set>

#include "proto/archive/segment_writer.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::backup {
namespace {

// Deletes the backup's data objects, except those that `manifest` names. These must exist.
absl::Status KeepOnlyObjectsOf(const Manifest& manifest, const Link& link) {
  ObjectStore* objects = link.archive.objects.get();
  const std::string folder = DataFolder(link.chain), prefix = SegmentPrefix(link.timestamp);
  std::set<std::string> missing;
  for (const Segment& segment : manifest.segments()) {
    for (int i = 0; i < segment.bytes_size(); ++i) missing.insert(ObjectName(segment, i));
  }
  auto names = objects->List(folder, prefix);
  if (!names.ok()) return AsFileError(names.status());
  std::vector<std::string> unused;
  for (const std::string& name : *names) {
    if (name.starts_with(prefix) && missing.erase(name) == 0) unused.push_back(folder + name);
  }
  if (missing.empty()) return AsFileError(objects->Delete(unused));
  return AsFileError(absl::NotFoundError(objects->PathOf(folder + *missing.begin()) +
                                         " was deleted during the backup"));
}

}  // namespace

absl::StatusOr<Link> BeginLink(const Archive& archive, uint64_t chain, const Manifest& manifest) {
  Link link = LinkInChain(archive, chain, manifest.timestamp(), /*partial=*/true);
  absl::StatusOr<std::string> key = archive.keys->KeyId();
  auto bytes =
      key.ok() ? EncodeManifest(manifest, key->empty() ? nullptr : archive.keys.get()) : key;
  if (!bytes.ok()) return bytes.status();
  absl::Status status = AsFileError(archive.objects->Put(link.manifest_name(), *bytes));
  if (status.ok()) status = LoadLinks({&link, 1});
  status.Update(link.damage);
  if (!status.ok()) return status;
  return link;
}

absl::Status SaveProgress(const Link& link) {
  Keyring* keys = IsEncrypted(link.manifest) ? link.archive.keys.get() : nullptr;
  absl::StatusOr<std::string> bytes = EncodeManifest(link.manifest, keys);
  if (!bytes.ok()) return bytes.status();
  return AsFileError(link.archive.objects->Put(link.manifest_name(), *bytes));
}

absl::Status DeleteUnfinishedSegments(const Link& link) {
  return KeepOnlyObjectsOf(link.manifest, link);
}

absl::Status CompleteLink(Link* link) {
  ObjectStore* objects = link->archive.objects.get();
  absl::Status status = KeepOnlyObjectsOf(link->manifest, *link);
  if (link->full()) {
    auto& segments = *link->manifest.mutable_segments();
    std::sort(
        segments.pointer_begin(), segments.pointer_end(),
        [](const Segment* a, const Segment* b) { return a->keys().start() < b->keys().start(); });
  } else {
    // A write creates the folders again if the chain was deleted meanwhile.
    const std::string base = ManifestFolder(link->chain) + TimestampName(link->manifest.after());
    status.Update(AsFileError(objects->Get(base, 0, 1).status()));
  }
  if (status.ok()) status = SaveProgress(*link);
  if (!status.ok()) return status;
  std::string path = LinkInChain(link->archive, link->chain, link->timestamp, false).path;
  if (std::rename(link->path.c_str(), path.c_str()) != 0) return FileError(path);
  link->partial = false;
  link->path = std::move(path);
  return SyncDirectory(objects->PathOf(ManifestFolder(link->chain)));
}

absl::Status DiscardLink(const Link& link) {
  ObjectStore* objects = link.archive.objects.get();
  if (link.chain == 0) return AsFileError(RemoveFolder(objects, link.folder));
  absl::Status status = KeepOnlyObjectsOf(Manifest(), link);
  if (status.ok()) status = objects->Delete({link.manifest_name()});
  auto others = status.ok() ? ListChain(link.archive, link.chain) : status;
  status = others.status();
  if (others.ok() && others->empty() && link.chain == link.timestamp)
    status = RemoveFolder(objects, link.folder);
  return AsFileError(status);
}

}  // namespace kvd::backup
