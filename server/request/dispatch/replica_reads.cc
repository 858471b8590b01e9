#include "server/request/dispatch/replica_reads.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/history_error.h"
#include "proto/types/own_keys.h"
#include "proto/types/timestamp_text.h"
#include "server/group/apply/version_lifetime.h"
#include "server/group/etcd/errors.h"
#include "server/request/dispatch/scan_page.h"
#include "server/request/etcd/answer_query.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

// A key that the group does not serve.
absl::Status Elsewhere(std::string_view key) {
  ErrorInfo none;
  return ShardMovedError(std::string(key), none);
}

// A write has locked the key, and may yet become visible at the read's timestamp.
absl::Status Undecided(const Route& route, std::string_view key) {
  const shard::GroupMeta& meta = route.here->meta();
  if (meta.standby.is_standby())
    return BusyError("this standby has replicated only up to " + TimeText(meta.ReadTime()), 50);
  if (!meta.standby.writable()) return shard::FencingError();
  return BusyError(
      absl::StrCat("a transaction or a bulk change is being committed at key ", Printable(key)),
      50);
}

absl::Status ExpiryOverdue(std::string_view key) {
  return BusyError(absl::StrCat("expired keys at ", Printable(key), " are still being deleted"),
                   50);
}

bool ReadsPresent(const v1::ReadOptions& read) {
  return read.consistency() == v1::ReadOptions::LINEARIZABLE ||
         (read.consistency() == v1::ReadOptions::SNAPSHOT && read.timestamp() == 0);
}

absl::Status ReadMultiGet(const RequestItem& item, const Route& route, Timestamp at,
                          ResponseItem* out) {
  const v1::MultiGetRequest& request = item.multi_get();
  v1::MultiGetResponse* response = out->mutable_multi_get();
  response->set_read_timestamp(at.value());
  Duration unchanged = Duration::max();
  size_t bytes = 0;
  absl::Status overdue;
  for (const std::string& key : request.keys()) {
    const shard::ShardDescriptor* shard = route.here->meta().shards.Serving(key);
    if (shard == nullptr) return Elsewhere(key);
    if (route.here->MustWait(key, at)) return Undecided(route, key);
    if (!Attempt::IsAgain() && !request.header().unsampled()) route.here->NoteRead(*shard, key);
    auto found = route.here->reads().Get(key, at);
    if (!found.ok()) return route.here->Unreadable(found.status());
    if (request.tell_unchanged() && unchanged > Duration::zero())
      unchanged = std::min(unchanged, route.here->reads().UnchangedFor(key, at, *found));
    auto* row = response->add_items();
    if (!found->has_value()) continue;
    if (ReadsPresent(request.read()) &&
        route.here->handlers().expiry.MustAwait(key, (*found)->version) && overdue.ok())
      overdue = ExpiryOverdue(key);
    row->set_found(true);
    ToVersion((*found)->timestamp, (*found)->version, false, row->mutable_version());
    bytes += (*found)->version.value.size();
    if (bytes > kRequestBytesMax) {
      return LimitError("response (ask for fewer keys)", kRequestBytesMax, bytes, "bytes");
    }
  }
  if (request.tell_unchanged()) {
    response->set_unchanged_us(static_cast<uint64_t>(unchanged / std::chrono::microseconds(1)));
    response->set_one_instant(request.read().timestamp() == 0 &&
                              request.read().consistency() != v1::ReadOptions::BOUNDED_STALE);
  }
  return overdue;
}

absl::Status ReadEtcd(Loop* loop, const RequestItem& item, const Route& route, ResponseItem* out) {
  internal::v1::EtcdQuery query;
  if (!query.ParseFromString(item.etcd_read().query()))
    return absl::InvalidArgumentError("etcd_read.query: malformed");
  internal::v1::EtcdAnswer answer;
  absl::Status status = etcd::AnswerQuery(query, route.here, loop->Now(), &answer);
  if (!status.ok()) return route.here->Unreadable(status);
  if (Attempt::HasMissed()) return status;
  const shard::ShardDescriptor* shard = route.here->meta().shards.Serving(RoutingKey(item));
  if (shard != nullptr && (query.has_page() || query.has_txn()))
    route.here->NoteRead(*shard, shard->range.start);
  out->mutable_etcd()->set_answer(answer.SerializeAsString());
  return status;
}

// A scan with a limit first reads only this many shards: a group may have thousands of them.
constexpr size_t kLookedAtFirst = 32;

KeyRange Served(const shard::ShardTable& shards, const v1::ScanRequest& request,
                size_t shards_max) {
  KeyRange asked{request.range().start(), request.range().end()};
  return request.reverse() ? shards.ServedEnd(asked, shards_max)
                           : shards.ServedStart(asked, shards_max);
}

bool HasEnough(const v1::ScanRequest& request, const v1::ScanResponse& response) {
  return request.limit() != 0 && response.count() >= request.limit();
}

// The range in which no write may be undecided when the page is sent. It ends at the last row if
// the limit is reached, else where the next page begins. For a read of the present it is all of
// `served`: later pages use the same timestamp, and must have all writes acknowledged before it.
KeyRange Told(const v1::ScanRequest& request, const v1::ScanResponse& page,
              const KeyRange& served) {
  bool now = ReadsPresent(request.read());
  bool enough = HasEnough(request, page) && page.rows_size() > 0;
  bool ends = enough || (!now && !page.done());
  if (request.probe() || !ends) return served;
  const std::string& last = enough ? page.rows(page.rows_size() - 1).key() : page.resume_key();
  if (request.reverse()) return {last, served.end};
  return {served.start, enough ? last + '\0' : last};
}

// Fills in the first rows, and gives the part of the range that this group serves. If the rows
// reach the request's limit, it may give only the beginning of that part.
absl::StatusOr<KeyRange> FillScan(const v1::ScanRequest& request, const Route& route, Timestamp at,
                                  v1::ScanResponse* response) {
  const shard::ShardTable& shards = route.here->meta().shards;
  bool few = request.limit() != 0 && !request.probe();
  KeyRange served = Served(shards, request, few ? kLookedAtFirst : ~size_t{0});
  if (served.Empty() || request.probe()) return served;
  ScanSource source{route.here->reader(), at, route.here->empty_ranges(),
                    at >= route.here->meta().clock, &route.here->meta().etcd};
  if (request.discarded()) source.empty = nullptr;
  absl::Status filled = FillPage(request, served, source, response);
  if (!filled.ok()) return filled;
  if (!few || HasEnough(request, *response)) return served;
  KeyRange all = Served(shards, request, ~size_t{0});
  if (all == served || !response->done()) return all;
  response->Clear();
  filled = FillPage(request, all, source, response);
  if (!filled.ok()) return filled;
  return all;
}

absl::Status CheckDiscardedScan(const v1::ScanRequest& request, shard::DataGroup& group) {
  if (!request.discarded()) return absl::OkStatus();
  if (request.reverse() || request.read().timestamp() == 0)
    return absl::InvalidArgumentError("discarded: needs read.timestamp, and excludes reverse");
  // A shard may have come from a group with a higher safe point, but none is above the granted one.
  if (Timestamp(request.read().timestamp()) >
      std::max(group.meta().safe_point, group.handlers().garbage.granted()))
    return absl::OkStatus();
  return absl::OutOfRangeError(
      "the discarded keys are no longer kept: their undo window has ended");
}

// Reads one page from the first unbroken part of the range that this group serves.
absl::Status ReadScan(const RequestItem& item, const Route& route, Timestamp at,
                      ResponseItem* out) {
  const v1::ScanRequest& request = item.scan();
  const shard::ShardTable& shards = route.here->meta().shards;
  KeyRange asked{request.range().start(), request.range().end()};
  const std::string& first = request.reverse() ? asked.end : asked.start;
  const shard::ShardDescriptor* shard = request.reverse() ? shards.Before(first) : shards.At(first);
  if (Served(shards, request, 1).Empty()) return Elsewhere(first);
  if (shard != nullptr && !Attempt::IsAgain() && !request.header().unsampled())
    route.here->NoteRead(*shard, std::max(first, shard->range.start));
  if (request.discarded()) at = Timestamp(request.read().timestamp());
  if (absl::Status kept = CheckDiscardedScan(request, *route.here); !kept.ok()) return kept;
  // Between pages the history may have been given up.
  if (at < route.here->meta().floor && !request.discarded()) {
    return HistoryDiscardedError(at, route.here->meta().floor,
                                 "the history was discarded during the scan");
  }
  v1::ScanResponse* response = out->mutable_scan();
  response->set_done(true);
  auto served = FillScan(request, route, at, response);
  if (!served.ok()) return route.here->Unreadable(served.status());
  if (route.here->MustWait(Told(request, *response, *served), at)) return Undecided(route, first);
  response->set_read_timestamp(at.value());
  response->set_rest_elsewhere(*served != asked);
  if (!response->done() || *served == asked || HasEnough(request, *response))
    return absl::OkStatus();
  // The rest is another group's.
  response->set_done(false);
  response->set_resume_key(request.reverse() ? served->start : served->end);
  return absl::OkStatus();
}

}  // namespace

absl::Status ReadGet(Loop* loop, const RequestItem& item, const Route& route, Timestamp at,
                     ResponseItem* out) {
  const std::string& key = item.get().key();
  const shard::ShardDescriptor* shard = route.here->meta().shards.Serving(key);
  if (shard == nullptr) return Elsewhere(key);
  if (route.here->MustWait(key, at)) return Undecided(route, key);
  auto found = route.here->reads().Get(key, at);
  if (!found.ok()) return route.here->Unreadable(found.status());
  if (found->has_value() && ReadsPresent(item.get().read()) && !item.get().token_only() &&
      route.here->handlers().expiry.MustAwait(key, (*found)->version))
    return ExpiryOverdue(key);
  // Count the load once: in the attempt that had all of its blocks in memory.
  if (!Attempt::HasMissed() && !item.get().token_only() && !item.get().header().unsampled())
    route.here->NoteRead(*shard, key);
  v1::GetResponse* response = out->mutable_get();
  response->set_read_timestamp(at.value());
  if (!found->has_value()) return absl::OkStatus();
  response->set_found(true);
  ToVersion((*found)->timestamp, (*found)->version, item.get().without_value(),
            response->mutable_version());
  if (!item.get().without_value()) return absl::OkStatus();
  response->mutable_version()->clear_crc32c();
  if (const Timestamp expiry = (*found)->version.expiry) {
    const uint64_t wall_ms = loop->WallMillis();
    const shard::GroupMeta& meta = route.here->meta();
    const uint64_t clock_ms = route.here->handlers().expiry.ExpiringMillis().value_or(
        meta.standby.role.follows ? meta.expiring.millis : wall_ms);
    response->set_ttl_ms(std::max<uint64_t>(
        shard::RemainingMillis(expiry, clock_ms, TimestampFromMillis(wall_ms)), 1));
  }
  return absl::OkStatus();
}

absl::Status ReadAny(Loop* loop, const RequestItem& item, const Route& route, Timestamp at,
                     ResponseItem* out) {
  if (item.has_get()) return ReadGet(loop, item, route, at, out);
  if (item.has_scan()) return ReadScan(item, route, at, out);
  if (item.has_etcd_read()) return ReadEtcd(loop, item, route, out);
  return ReadMultiGet(item, route, at, out);
}

// Later pages use this page's timestamp, so the whole range must be free of overdue keys.
absl::Status CheckScanExpiry(const RequestItem& item, const Route& route) {
  const v1::KeyRange& range = item.scan().range();
  bool waits = item.has_scan() && ReadsPresent(item.scan().read()) && route.here->leads() &&
               !IsOwnKey(range.start()) &&
               route.here->handlers().expiry.MustAwait({range.start(), range.end()});
  return waits ? ExpiryOverdue(range.start()) : absl::OkStatus();
}

}  // namespace kvd::service
