#include "server/backup/standby/version_scan.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "proto/types/timestamp_text.h"
#include "server/group/state/shard_codec.h"

namespace kvd::backup {
namespace {

// A leader without keys that are due may not know the expiry clock. Its old versions are then dead.
std::optional<uint64_t> ExpiryClockOf(shard::DataGroup& group) {
  std::optional<uint64_t> millis = group.handlers().expiry.ExpiringMillis();
  if (millis || !group.handlers().expiry.IsIdle()) return millis;
  return group.meta().expiring.millis;
}

}  // namespace

VersionScan::VersionScan(Loop* loop, const LocalReplicas* replicas, const TaskRequest& request)
    : loop_(loop),
      replicas_(replicas),
      group_(request.group_id()),
      request_(request.scan()),
      began_(loop->Now()) {}

absl::StatusOr<bool> VersionScan::BeforeStep() {
  constexpr Duration kSettleTime = std::chrono::seconds(3);
  auto group = replicas_->Leading(group_);
  if (!group.ok()) return group.status();
  absl::StatusOr<bool> opened = (*group)->ready() ? Open(**group) : false;
  if (!opened.ok() || *opened || loop_->Now() - began_ < kSettleTime) return opened;
  return absl::UnavailableError(absl::StrCat("group ", group_.value(), " has not reached ",
                                             TimeText(Timestamp(request_.timestamp()))));
}

absl::StatusOr<bool> VersionScan::Open(shard::DataGroup& group) {
  const shard::GroupMeta& meta = group.meta();
  const Timestamp at(request_.timestamp());
  const Timestamp from = request_.snapshot() ? at : Timestamp(request_.after());
  if (absl::Status kept = CheckHistory(group, from); !kept.ok()) return kept;
  if (at > meta.clock) {
    group.reads().Prepare({.consistency = shard::Consistency::kSnapshot, .timestamp = at},
                          [](const auto&) {});
    return false;
  }
  auto [served, elsewhere] = node::SplitServed(request_.spans(), meta.shards);
  if (served.empty())
    return absl::UnavailableError(absl::StrCat("the keys have left group ", group_.value()));
  auto unsettled = [&](const node::Span& span) {
    return at > meta.SettledUpto(node::RangeOf(span));
  };
  const std::optional<uint64_t> expiring_ms = ExpiryClockOf(group);
  if (!expiring_ms || std::ranges::any_of(served, unsettled)) return false;
  view_ = {{group_, group.state_version()}, {}, group.Freeze(), meta.outputs.overlay()};
  if (view_.state == nullptr) return false;
  keyspace_ = meta.etcd.open() && !request_.lease_digests().empty();
  if (keyspace_) view_.etcd_ttls = etcd::TtlsOf(meta.etcd);
  served_ = std::move(served);
  *page_.mutable_remaining() = std::move(elsewhere);
  expiring_ms_ = *expiring_ms;
  recent_ = RecentRows(group);
  return true;
}

std::optional<std::string> VersionScan::RecentRows(const shard::DataGroup& group) const {
  const Timestamp after(request_.after()), at(request_.timestamp());
  if (request_.snapshot() || after < std::max(group.changes().since(), group.outcomes().since()))
    return std::nullopt;
  std::string rows;
  for (const shard::ChangeLog* log : {&group.changes(), &group.outcomes()}) {
    for (auto it = log->From(after + 1); it != log->changes().end() && it->at <= at; ++it) {
      if (!node::HasKey(served_, it->key)) continue;
      const storage::Version version = *storage::DecodeVersion(it->version);
      if (storage::EndOf(version.expiry) == 0) {
        shard::AppendRow(&rows, {it->key, it->at, it->version});
      } else {
        shard::AppendRow(&rows, {it->key, it->at, shard::EncodePortable(version, expiring_ms_)});
      }
      if (rows.size() > request_.bytes_max()) return std::nullopt;
    }
  }
  return rows;
}

bool VersionScan::AddLeases() {
  const auto leases_max = Budget<size_t>(80'000, 6);
  const auto& digests = request_.lease_digests();
  size_t leases = 0;
  for (const auto& [number, ttls] :
       etcd::DifferingBuckets(view_.etcd_ttls, {digests.begin(), digests.end()}).buckets) {
    if (leases > leases_max) return false;
    internal::v1::LeaseBucket* bucket = page_.add_leases();
    bucket->set_number(static_cast<uint32_t>(number));
    for (auto [id, ttl_s] : ttls) {
      bucket->add_ids(id);
      bucket->add_ttls_s(static_cast<uint64_t>(ttl_s));
    }
    leases += ttls.size();
  }
  return leases <= leases_max;
}

void VersionScan::AddFrame(std::string_view rows) {
  if (!rows.empty()) AppendFrame(compressor_.Compress(rows), {}, page_.add_frames());
}

absl::StatusOr<uint64_t> VersionScan::ReadSpans() {
  const Timestamp after(request_.after()), at(request_.timestamp());
  const VersionFormat format{expiring_ms_, request_.snapshot() ? after : Timestamp()};
  auto take = [this](std::string_view rows) {
    AddFrame(rows);
    return absl::OkStatus();
  };
  uint64_t bytes = 0;
  for (node::Span& span : served_) {
    bool ended = false;
    if (bytes < request_.bytes_max()) {
      view_.range = node::RangeOf(span);
      ViewReader reader(view_, request_.bytes_max() - bytes, format, take);
      auto next = request_.snapshot()
                      ? reader.ReadKeys(at)
                      : reader.ReadChanges(after, at, Timestamp(span.start_after()));
      if (!next.ok()) return next.status();
      bytes += reader.bytes();
      ended = next->end;
      if (request_.snapshot() && (ended || next->key != span.start())) {
        v1::KeyRange* covered = page_.add_covered();
        covered->set_start(span.start());
        covered->set_end(ended ? span.end() : next->key);
      }
      span.set_start(next->key);
      span.set_start_after(next->after.value());
    }
    if (!ended) *page_.add_remaining() = span;
  }
  return bytes;
}

absl::StatusOr<uint64_t> VersionScan::Step() {
  done_ = true;
  absl::StatusOr<uint64_t> bytes = 0;
  if (keyspace_ && !AddLeases()) {
    page_.mutable_remaining()->MergeFrom(served_);
  } else if (recent_) {
    AddFrame(*recent_);
  } else {
    bytes = ReadSpans();
  }
  view_.state = nullptr;
  return bytes;
}

absl::Status VersionScan::AfterStep(const absl::Status& status) {
  return replicas_->Confirm(view_.source, status);
}

}  // namespace kvd::backup
