#include "server/storage/mvcc/cached_get.h"

#include "proto/foundation/runtime/attempt.h"

namespace kvd::storage {

absl::StatusOr<std::optional<StoredVersion>> GetThrough(RowCache* rows, const MvccReader& reader,
                                                        std::string_view user_key, Timestamp at,
                                                        bool newest, bool counts) {
  if (const RowCache::Row* row = rows->Find(user_key, at, counts)) {
    if (row->bytes().empty()) return std::nullopt;
    Attempt::CountBytes(row->bytes().size());
    std::optional<StoredVersion> version(std::in_place, row->timestamp, std::string(row->bytes()));
    if (!version->version.IsLiveAt(at)) return std::nullopt;
    return version;
  }
  if (rows->gaps().Contains(user_key, at)) return std::nullopt;
  auto found = reader.Newest(user_key, at);
  if (Attempt::HasMissed() || !found.ok()) return found;
  if (!found->has_value()) {
    rows->gaps().NoteAbsent(user_key);
    // A layer may hide versions that an earlier read sees, so the row is valid only from `at`.
    if (newest) rows->Insert(user_key, at, "");
    return found;
  }
  const StoredVersion& version = **found;
  bool live = version.version.IsLiveAt(at);
  // What has expired by then was not checked, and a read in the past might be given it from here.
  bool checked = live || version.version.kind == VersionKind::kTombstone;
  if (checked && newest) rows->Insert(user_key, version.timestamp, version.bytes);
  if (!live) found->reset();
  return found;
}

}  // namespace kvd::storage
