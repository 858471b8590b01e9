#include "server/request/protocol/translate.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/group/apply/version_lifetime.h"

namespace kvd::service {

absl::StatusOr<shard::ReadSpec> ToReadSpec(const v1::ReadOptions& options) {
  shard::ReadSpec spec;
  switch (options.consistency()) {
    case v1::ReadOptions::LINEARIZABLE: spec.consistency = shard::Consistency::kLinearizable; break;
    case v1::ReadOptions::SNAPSHOT: spec.consistency = shard::Consistency::kSnapshot; break;
    case v1::ReadOptions::BOUNDED_STALE:
      spec.consistency = shard::Consistency::kBoundedStale;
      break;
    default:
      return LimitError("read.consistency", v1::ReadOptions::BOUNDED_STALE,
                        static_cast<uint64_t>(options.consistency()), "");
  }
  spec.timestamp = Timestamp(options.timestamp());
  if (options.staleness_ms_max() > kStalenessMillisMax) {
    return LimitError("read.staleness_ms_max", kStalenessMillisMax, options.staleness_ms_max(),
                      "ms");
  }
  spec.staleness_max = milliseconds(options.staleness_ms_max() == 0 ? kStalenessMillisDefault
                                                                    : options.staleness_ms_max());
  if (!v1::ReadOptions::Mode_IsValid(options.mode())) {
    return LimitError("read.mode", v1::ReadOptions::MODE_READ_INDEX,
                      static_cast<uint64_t>(options.mode()), "");
  }
  if (options.mode() == v1::ReadOptions::MODE_LEASE) spec.mode = raft::ReadMode::kLease;
  if (options.mode() == v1::ReadOptions::MODE_READ_INDEX) spec.mode = raft::ReadMode::kReadIndex;
  return spec;
}

absl::Status CheckKey(std::string_view field, std::string_view key) {
  if (key.empty()) return LimitError(field, 1, 0, "bytes");
  if (key.size() > kKeyBytesMax) return LimitError(field, kKeyBytesMax, key.size(), "bytes");
  return absl::OkStatus();
}

absl::Status CheckRange(const v1::KeyRange& range) {
  // The bound just behind a key of the greatest length is one byte longer.
  if (range.start().size() > kKeyBytesMax + 1) {
    return LimitError("range.start", kKeyBytesMax + 1, range.start().size(), "bytes");
  }
  if (range.end().size() > kKeyBytesMax + 1) {
    return LimitError("range.end", kKeyBytesMax + 1, range.end().size(), "bytes");
  }
  if (!range.end().empty() && range.end() <= range.start()) {
    return absl::InvalidArgumentError(absl::StrCat("range: start ", Printable(range.start()),
                                                   " is not less than end ",
                                                   Printable(range.end())));
  }
  return absl::OkStatus();
}

void ToVersion(Timestamp timestamp, const storage::Version& version, bool keys_only,
               v1::Version* out) {
  if (!keys_only) out->set_value(version.value.data(), version.value.size());
  out->set_version(timestamp.value());
  out->set_crc32c(version.crc32c);
  uint64_t end_ms = shard::EndOf(version.expiry);
  Timestamp end = end_ms != 0 ? TimestampFromMillis(end_ms) : version.expiry;
  out->set_expires_at(end.value());
  out->set_leased(shard::IsLeased(version));
  out->set_put_version(version.put_at.value());
}

void SetError(const absl::Status& status, ResponseItem* out) {
  out->clear_response();
  KVD_CHECK(out->mutable_error()->ParseFromString(SerializeStatus(status)));
}

ResponseItem ErrorItem(const absl::Status& status, uint64_t id) {
  ResponseItem out;
  out.set_id(id);
  SetError(status, &out);
  return out;
}

absl::Status ErrorOf(const ResponseItem& item) {
  if (!item.has_error()) return absl::OkStatus();
  return ParseStatus(item.error().SerializeAsString());
}

void ToShard(GroupId group, const shard::ShardDescriptor& shard, v1::ShardDescriptor* out) {
  out->set_shard_id(shard.id.value());
  out->mutable_range()->set_start(shard.range.start);
  out->mutable_range()->set_end(shard.range.end);
  out->set_epoch(shard.epoch.value());
  out->set_group_id(group.value());
  out->set_state(static_cast<v1::ShardDescriptor::State>(shard.state));
}

}  // namespace kvd::service
