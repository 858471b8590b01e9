#include "server/backup/agent/view_reader.h"

#include <algorithm>

#include "client/archive/row_hash.h"
#include "proto/util/budget.h"
#include "server/group/etcd/stamp.h"
#include "server/request/protocol/translate.h"

namespace kvd::backup {
namespace {

constexpr uint64_t kRowOverheadBytes = 32;

uint64_t FrameBytes() { return Budget(uint64_t{512} << 10, 2 << 10); }
// Versions that one read examines, whether or not it returns them.
uint64_t ExaminedMax() { return Budget(uint64_t{200'000}, 200); }

}  // namespace

ViewReader::ViewReader(const ReplicaView& view, uint64_t bytes_max, TakeRows take)
    : view_(view),
      reader_(view.state.get(), view.source.group, view.overlay),
      bytes_max_(bytes_max),
      take_(std::move(take)) {}

void ViewReader::Add(const std::string& key, Timestamp timestamp, const storage::Version& version) {
  if (version.kind == storage::VersionKind::kOutcome) return;
  Row* row = frame_.add_rows();
  row->set_key(key);
  row->set_deleted(version.kind == storage::VersionKind::kTombstone);
  service::ToVersion(timestamp, version, /*keys_only=*/false, row->mutable_version());
  if (version.expiry && storage::EndOf(version.expiry) == 0)
    row->mutable_version()->set_expires_at(version.expiry.value() | kExpiresSilently);
  if (int64_t id = etcd::Stamp::Decode(version.stamp).lease; id != 0) {
    v1::EtcdLease* lease = row->mutable_version()->mutable_etcd_lease();
    lease->set_id(id);
    auto ttl =
        std::lower_bound(view_.etcd_ttls.begin(), view_.etcd_ttls.end(), std::pair(id, INT64_MIN));
    if (ttl != view_.etcd_ttls.end() && ttl->first == id) lease->set_ttl_s(ttl->second);
  }
  uint64_t bytes = key.size() + version.value.size() + kRowOverheadBytes;
  frame_bytes_ += bytes;
  bytes_ += bytes;
}

bool ViewReader::Flush(bool last) {
  if (taken_.ok() && frame_bytes_ >= (last ? 1 : FrameBytes())) {
    taken_ = take_(frame_);
    frame_.Clear();
    frame_bytes_ = 0;
  }
  return taken_.ok() && bytes_ < bytes_max_;
}

absl::StatusOr<ReadPosition> ViewReader::Finish(const absl::Status& read, ReadPosition position) {
  if (!read.ok()) return read;
  Flush(/*last=*/true);
  if (!taken_.ok()) return taken_;
  position.end = position.end || !view_.range.Contains(position.key);
  return position;
}

absl::StatusOr<ReadPosition> ViewReader::ReadKeys(Timestamp at) {
  ReadPosition next{.end = true};
  auto row = [&](const std::string& key, Timestamp timestamp, const storage::Version& version) {
    if (!Flush(/*last=*/false)) {
      next = {.key = key};
      return false;
    }
    Add(key, timestamp, version);
    return true;
  };
  storage::ScanOptions options;
  options.range = view_.range;
  options.at = at;
  options.fill_cache = false;
  options.bulk = true;
  auto scanned = reader_.Scan(options, row);
  return Finish(scanned.status(), std::move(next));
}

absl::StatusOr<ReadPosition> ViewReader::ReadHistory(const std::string& key, Timestamp after,
                                                     Timestamp at) {
  ReadPosition next{.key = key + '\0'};
  auto row = [&](const std::string&, Timestamp timestamp, const storage::Version& version) {
    Add(key, timestamp, version);
    if (Flush(/*last=*/false)) return true;
    next = {.key = key, .after = timestamp};
    return false;
  };
  absl::Status read = reader_.KeyHistory(key, after, at, row);
  return Finish(read, std::move(next));
}

// The hint `above` skips the files without recent versions. It can show versions that were erased
// when their shard moved away, but the shard has returned with the same versions.
absl::StatusOr<ReadPosition> ViewReader::ReadChanges(Timestamp after, Timestamp at,
                                                     Timestamp first_after) {
  if (first_after) return ReadHistory(view_.range.start, first_after, at);
  storage::IterateOptions options{.fill_cache = false, .above = after};
  std::tie(options.lower, options.upper) = storage::VersionBounds(view_.source.group, view_.range);
  auto it = view_.state->NewIterator(options);
  std::string prefix, key;
  uint64_t examined = 0;
  for (it->Seek(options.lower); it->Valid();) {
    if (!storage::AssignUserKey(it->key(), &key))
      return absl::DataLossError("the key of a version is malformed");
    if (!Flush(/*last=*/false) || examined >= ExaminedMax()) return Finish({}, {.key = key});
    prefix = storage::PrefixOf(it->key());
    const int first = frame_.rows_size();
    for (; it->Valid() && storage::IsVersionOf(prefix, it->key()); it->Next(), ++examined) {
      Timestamp timestamp = storage::TimestampOf(it->key());
      if (timestamp <= after || timestamp > at) continue;
      if (frame_.rows_size() > first && frame_bytes_ > 2 * FrameBytes()) {
        frame_.mutable_rows()->DeleteSubrange(first, frame_.rows_size() - first);
        return ReadHistory(key, after, at);
      }
      std::optional<storage::Version> version = storage::DecodeVersion(it->value());
      if (!version) return storage::CheckVersion(it->key(), it->value());
      Add(key, timestamp, *version);
    }
    // The engine has the newest version first.
    std::reverse(frame_.mutable_rows()->pointer_begin() + first,
                 frame_.mutable_rows()->pointer_end());
  }
  return Finish(it->status(), {.end = true});
}

}  // namespace kvd::backup
