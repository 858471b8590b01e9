#include "server/backup/agent/view_reader.h"

#include <algorithm>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"
#include "server/group/etcd/stamp.h"
#include "server/group/state/shard_codec.h"
#include "server/request/protocol/translate.h"

namespace kvd::backup {
namespace {

// A seek costs about as much as this many steps of an iterator.
constexpr int kOldVersionsPerSeek = 32;

}  // namespace

ViewReader::ViewReader(const ReplicaView& view, uint64_t bytes_max, Hash* hash, TakeFrame take)
    : view_(view),
      reader_(view.state.get(), view.source.group, view.overlay),
      bytes_max_(bytes_max),
      frame_bytes_(FrameBytes()),
      hash_(hash),
      take_(std::move(take)) {}

ViewReader::ViewReader(const ReplicaView& view, uint64_t bytes_max, const VersionFormat& format,
                       TakeFrame take)
    : ViewReader(view, bytes_max, nullptr, std::move(take)) {
  format_ = format;
}

void ViewReader::Count(uint64_t rows) {
  if (hash_ != nullptr) hash_->set_rows(hash_->rows() + rows);
}

void ViewReader::AppendVersion(const std::string& key, Timestamp timestamp,
                               const storage::Version& version, std::string* out) {
  if (timestamp <= format_->known_upto) return shard::AppendRow(out, {key, timestamp, ""});
  if (version.kind == storage::VersionKind::kValue &&
      ValueChecksum(key, version.value) != version.crc32c)
    status_.Update(CorruptionError("a value does not match its checksum", key));
  shard::AppendRow(out, {key, timestamp, shard::EncodePortable(version, format_->expiring_ms)});
}

void ViewReader::Append(const std::string& key, Timestamp timestamp,
                        const storage::Version& version, std::string* out) {
  if (format_) return AppendVersion(key, timestamp, version, out);
  service::ToVersion(timestamp, version, /*keys_only=*/true, &fields_);
  if (version.expiry && storage::EndOf(version.expiry) == 0)
    fields_.set_expires_at(version.expiry.value() | kExpiresSilently);
  fields_.clear_etcd_lease();
  if (int64_t id = version.stamp.empty() ? 0 : etcd::Stamp::Decode(version.stamp).lease; id != 0) {
    etcd_leases_ = true;
    fields_.mutable_etcd_lease()->set_id(id);
    auto ttl =
        std::lower_bound(view_.etcd_ttls.begin(), view_.etcd_ttls.end(), std::pair(id, INT64_MIN));
    if (ttl != view_.etcd_ttls.end() && ttl->first == id)
      fields_.mutable_etcd_lease()->set_ttl_s(ttl->second);
  }
  bool deleted = version.kind == storage::VersionKind::kTombstone;
  status_.Update(AppendRow(key, deleted, version.value, fields_, out));
}

bool ViewReader::Flush(bool last) {
  if (status_.ok() && frame_.size() >= (last ? 1 : frame_bytes_)) {
    status_ = take_(frame_);
    taken_bytes_ += frame_.size();
    frame_.clear();
  }
  return status_.ok() && bytes() < bytes_max_;
}

absl::StatusOr<ReadPosition> ViewReader::Finish(const absl::Status& read, ReadPosition position) {
  status_.Update(read);
  Flush(/*last=*/true);
  if (!status_.ok()) return status_;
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
    Append(key, timestamp, version, &frame_);
    if (hash_ != nullptr) AddRowHash(HashOf(key, version.value, fields_), hash_);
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
    if (!Wants(version)) return true;
    Append(key, timestamp, version, &frame_);
    Count(1);
    if (Flush(/*last=*/false)) return true;
    next = {.key = key, .after = timestamp};
    return false;
  };
  absl::Status read = reader_.KeyHistory(key, after, at, row);
  return Finish(read, std::move(next));
}

bool ViewReader::ReadVersions(const std::string& key, Timestamp after, Timestamp at,
                              storage::Iterator* it) {
  prefix_ = storage::PrefixOf(it->key());
  versions_.clear();
  version_ends_.assign(1, 0);
  for (int old = 0; it->Valid() && storage::IsVersionOf(prefix_, it->key()); ++examined_) {
    Timestamp timestamp = storage::TimestampOf(it->key());
    if (timestamp <= after && ++old > kOldVersionsPerSeek) {
      it->Seek(PrefixEnd(prefix_));
      break;
    }
    if (timestamp > after && timestamp <= at) {
      if (versions_.size() > 16 * frame_bytes_) return false;
      std::optional<storage::Version> version = storage::DecodeVersion(it->value());
      if (!version) {
        status_.Update(storage::CheckVersion(it->key(), it->value()));
      } else if (Wants(*version)) {
        Append(key, timestamp, *version, &versions_);
        version_ends_.push_back(versions_.size());
      }
    }
    it->Next();
  }
  for (size_t i = version_ends_.size() - 1; i > 0; --i)
    frame_.append(versions_, version_ends_[i - 1], version_ends_[i] - version_ends_[i - 1]);
  Count(version_ends_.size() - 1);
  return true;
}

// The hint `above` skips the files without recent versions. It can show versions that were erased
// when their shard moved away, but the shard has returned with the same versions.
absl::StatusOr<ReadPosition> ViewReader::ReadChanges(Timestamp after, Timestamp at,
                                                     Timestamp first_after) {
  if (first_after) return ReadHistory(view_.range.start, first_after, at);
  const uint64_t examined_max = Budget(uint64_t{1'000'000}, 200);
  storage::IterateOptions options{.fill_cache = false, .bulk = true, .above = after};
  std::tie(options.lower, options.upper) = storage::VersionBounds(view_.source.group, view_.range);
  auto it = view_.state->NewIterator(options);
  std::string key;
  for (it->Seek(options.lower); it->Valid();) {
    if (!storage::AssignUserKey(it->key(), &key))
      return absl::DataLossError("the key of a version is malformed");
    if (!Flush(/*last=*/false) || examined_ >= examined_max) return Finish({}, {.key = key});
    if (!ReadVersions(key, after, at, it.get())) return ReadHistory(key, after, at);
  }
  return Finish(it->status(), {.end = true});
}

}  // namespace kvd::backup
