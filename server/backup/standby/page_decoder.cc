#include "server/backup/standby/page_decoder.h"

#include <algorithm>
#include <deque>

#include "proto/archive/frames.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/group/etcd/stamp.h"
#include "server/storage/mvcc/saved_version.h"

namespace kvd::backup {
namespace {

bool IsIntactRow(const shard::ShardRow& row) {
  const std::optional<storage::Version> version = storage::DecodeVersion(row.version);
  return version && (version->kind != storage::VersionKind::kValue ||
                     ValueChecksum(row.key, version->value) == version->crc32c);
}

}  // namespace

void PageDecoder::AddRow(const shard::ShardRow& row) {
  if (chunks_.empty() || chunks_.back().size() >= Budget<size_t>(256 << 10, 1 << 10))
    chunks_.emplace_back();
  shard::AppendRow(&chunks_.back(), row);
}

absl::Status PageDecoder::Add(const internal::v1::VersionPage& page) {
  std::deque<std::string> frames;
  std::vector<shard::ShardRow> listed;
  auto take = [&](const shard::ShardRow& row) {
    if (local_ != nullptr) listed.push_back(row);
    if (local_ != nullptr && row.version.empty()) return true;
    // The primary's saved keys could overwrite those that this cluster has saved.
    if (storage::IsSaved(row.version)) return true;
    AddRow(row);
    return row.timestamp <= at_ && IsIntactRow(row);
  };
  for (const std::string& frame : page.frames()) {
    std::optional<std::string> rows = DecodeFrame(frame, {});
    if (!rows || !shard::ForEachRow(frames.emplace_back(*std::move(rows)), take))
      return absl::InternalError("versions from the primary are corrupt");
    bytes_ += frames.back().size();
  }
  if (local_ == nullptr) return absl::OkStatus();
  for (const v1::KeyRange& range : page.covered()) {
    absl::Status compared = DeleteOthers({range.start(), range.end()}, listed);
    if (!compared.ok()) return compared;
  }
  return absl::OkStatus();
}

absl::Status PageDecoder::Save(const internal::v1::VersionPage& page,
                               const etcd::LeaseTtls& leases) {
  auto take = [this, &leases](const shard::ShardRow& row) {
    if (row.version.empty()) return true;
    if (!IsIntactRow(row)) return false;
    const storage::Version version = *storage::DecodeVersion(row.version);
    const int64_t id = etcd::Stamp::Decode(version.stamp).lease;
    const auto lease = std::ranges::lower_bound(leases, std::pair(id, INT64_MIN));
    const int64_t ttl_s = lease != leases.end() && lease->first == id ? lease->second : 0;
    AddRow(
        {row.key, at_, storage::EncodeSaved(row.timestamp, static_cast<uint64_t>(ttl_s), version)});
    bytes_ += row.key.size() + row.version.size();
    return true;
  };
  for (const std::string& frame : page.frames()) {
    const std::optional<std::string> rows = DecodeFrame(frame, {});
    if (!rows || !shard::ForEachRow(*rows, take))
      return absl::InternalError("the versions to be saved are corrupt");
  }
  return absl::OkStatus();
}

absl::Status PageDecoder::DeleteOthers(const KeyRange& range,
                                       const std::vector<shard::ShardRow>& rows) {
  const std::string tombstone = storage::Encode({.kind = storage::VersionKind::kTombstone});
  auto next =
      std::ranges::lower_bound(rows, std::string_view(range.start), {}, &shard::ShardRow::key);
  std::optional<std::string_view> missing;
  // A row without a version stands for one that the standby has copied earlier.
  auto pass = [&](const shard::ShardRow& row, Timestamp found) {
    if (row.version.empty() && row.timestamp != found) missing = row.key;
  };
  bool complete = true;
  auto compare = [&](const std::string& key, Timestamp timestamp, const storage::Version&) {
    for (; next != rows.end() && next->key < key; ++next) pass(*next, Timestamp());
    if (next != rows.end() && next->key == key) {
      pass(*next++, timestamp);
      return true;
    }
    complete = deleted_bytes_ < Budget<uint64_t>(2 << 20, 1 << 10);
    if (complete) {
      AddRow({key, at_, tombstone});
      deleted_bytes_ += key.size() + 16;
    } else {
      *postponed_.Add() = node::SpanOf({key, range.end});
    }
    return complete;
  };
  auto scanned = local_->Scan({.range = range, .at = at_, .fill_cache = false}, compare);
  if (!scanned.ok()) return scanned.status();
  for (; complete && next != rows.end() && range.Contains(next->key); ++next)
    pass(*next, Timestamp());
  if (!missing) return absl::OkStatus();
  return absl::InternalError("the standby differs from its primary at key " + Printable(*missing));
}

}  // namespace kvd::backup
