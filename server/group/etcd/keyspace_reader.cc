#include "server/group/etcd/keyspace_reader.h"

#include <algorithm>

#include "proto/types/etcd_keyspace.h"
#include "server/group/etcd/errors.h"
#include "server/storage/mvcc/cached_get.h"

namespace kvd::etcd {
namespace {

bool IsOneKey(const KeyRange& range) {
  return range.end.size() == range.start.size() + 1 && range.end.back() == '\0' &&
         range.end.starts_with(range.start);
}

}  // namespace

std::string StoredKey(std::string_view prefix, std::string_view key) {
  std::string stored;
  stored.reserve(prefix.size() + key.size());
  return stored.append(prefix).append(key);
}

KeyRange StoredRange(std::string_view prefix, std::string_view key, std::string_view range_end) {
  KeyRange range{StoredKey(prefix, key), ""};
  if (range_end.empty()) {
    range.end = range.start + '\0';
  } else {
    range.end = range_end == std::string_view("\0", 1) ? PrefixEnd(std::string(prefix))
                                                       : StoredKey(prefix, range_end);
  }
  return range;
}

void Row::Fill(mvccpb::KeyValue* out, bool keys_only) const {
  out->set_key(std::string(WithoutEtcdPrefix(key)));
  out->set_create_revision(stamp.create);
  out->set_mod_revision(stamp.mod);
  out->set_version(stamp.version);
  out->set_lease(stamp.lease);
  if (!keys_only && !value.empty()) out->set_value(value.data(), value.size());
}

absl::StatusOr<Timestamp> KeyspaceReader::TimestampOf(int64_t revision) const {
  if (revision <= 0) return now_;
  if (revision > keyspace_->revision) return FutureRevision();
  if (revision < keyspace_->compacted) return Compacted();
  if (revision <= std::max(keyspace_->compacted, kFirstRevision)) return keyspace_->oldest_at;
  auto record = FirstRecordOf(revision);
  if (!record.ok()) return record.status();
  return record->at;
}

absl::StatusOr<uint64_t> KeyspaceReader::DeadBytesAt(int64_t revision) const {
  if (revision >= keyspace_->revision || !keyspace_->index.started)
    return keyspace_->index.dead_bytes;
  auto next = FirstRecordOf(revision + 1);
  if (!next.ok()) return next.status();
  return next->dead_bytes;
}

absl::StatusOr<uint64_t> KeyspaceReader::IndexedBytesOf(std::string_view key) const {
  if (!keyspace_->index.started) return 0;
  auto found = storage::MvccReader(view_, group_).Get(StoredKey(kIndexPrefix, key), now_);
  if (!found.ok()) return found.status();
  const std::optional<storage::StoredVersion>& stored = *found;
  return stored ? IndexedBytes(stored->version.value) : 0;
}

absl::StatusOr<EventRecord> KeyspaceReader::FirstRecordOf(int64_t revision) const {
  std::string key = EventKey(group_, revision, 0);
  auto bytes = view_->Get(key);
  if (!bytes.ok()) return bytes.status();
  auto record = bytes->has_value() ? DecodeEvent(key, **bytes) : std::nullopt;
  if (record) return EventRecord{.dead_bytes = record->dead_bytes, .at = record->at};
  return absl::DataLossError(
      absl::StrCat("the record of etcd's revision ", revision, " is missing"));
}

absl::StatusOr<std::optional<std::string>> KeyspaceReader::Scan(const KeyRange& range, Timestamp at,
                                                                RowVisitor visit,
                                                                uint64_t examined_max,
                                                                uint64_t examined_unit_bytes,
                                                                bool fill_cache) const {
  storage::MvccReader reader(view_, group_);
  auto row = [visit](const std::string& key, Timestamp, const storage::Version& version) {
    return visit({key, Stamp::Decode(version.stamp), version.value, version.expiry});
  };
  // Writes do not update the index in the row cache.
  if (!IsOneKey(range) || range.start.starts_with(kIndexPrefix)) {
    return reader.Scan({.range = range,
                        .at = at,
                        .fill_cache = fill_cache,
                        .examined_max = examined_max,
                        .examined_unit_bytes = examined_unit_bytes},
                       row);
  }
  auto found = rows_ == nullptr ? reader.Get(range.start, at)
                                : storage::GetThrough(rows_, reader, range.start, at, at >= now_,
                                                      /*counts=*/false);
  if (!found.ok()) return found.status();
  if (found->has_value()) row(range.start, at, (*found)->version);
  return std::nullopt;
}

absl::Status KeyspaceReader::ScanLease(int64_t lease,
                                       absl::FunctionRef<bool(std::string_view)> visit) const {
  if (keyspace_->unlinked)
    return Unavailable("the keys of leases are unknown until shortly after a standby's promotion");
  storage::IterateOptions options{.lower = LeaseLinkKey(group_, lease, "")};
  options.upper = PrefixEnd(options.lower);
  auto it = view_->SeekFirst(options);
  for (; it->Valid(); it->Next()) {
    if (!visit(it->key().substr(options.lower.size()))) break;
  }
  return it->status();
}

}  // namespace kvd::etcd
