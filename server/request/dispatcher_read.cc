// The dispatcher's reads.
#include <set>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/history_error.h"
#include "proto/types/own_keys.h"
#include "proto/types/timestamp_text.h"
#include "server/group/apply/version_lifetime.h"
#include "server/request/dispatcher.h"
#include "server/request/etcd/answer_query.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/scan_page.h"

namespace kvd::service {
namespace {

// How much of a file a scan reads from the disk at a time.
constexpr size_t kScanReadBytes = 32 << 10;

// The same for a long range. Each read from the disk repeats the work on the page.
constexpr size_t kLongRangeReadBytes = 512 << 10;

// Clients that have tried for longer get their turn at a key earlier, up to this age.
constexpr uint64_t kTriedMillisMax = 60'000;

// `partial`: the response up to the first block that is not in memory. A scan that gets some rows
// until then usually continues an earlier page.
bool ReadsLongRange(const RequestItem& item, const ResponseItem& partial) {
  constexpr uint64_t kRowsMin = 16, kShortLimitMax = 250;
  if (!item.has_scan()) return etcd::ReadsRange(item.etcd_read().query());
  const v1::ScanRequest& scan = item.scan();
  return partial.scan().count() >= kRowsMin && !scan.reverse() &&
         (scan.limit() == 0 || scan.limit() > kShortLimitMax);
}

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

}  // namespace

void Dispatcher::Prefetch(absl::Span<const std::string_view> keys) {
  if (keys.size() < 2) return;
  Route route = router_->Find(keys.front());
  if (route.here != nullptr) route.here->row_cache().Prefetch(keys);
}

bool Dispatcher::AnswerAtOnce(const RequestItem& item, ResponseItem* out,
                              std::shared_ptr<Pieces>* pieces) {
  const v1::RequestHeader& header = *HeaderOf(item);
  GroupId meant = header.forwarded() ? GroupId(header.group_id()) : GroupId();
  Route route = RouteMeant(meant, item.get().key(), /*reverse=*/false);
  if (route.other_loop) return loops_->Answer(route.group, item, out);
  return AnswerFrom(route, item, out, pieces);
}

bool Dispatcher::Answer(GroupId group, const RequestItem& item, ResponseItem* out) {
  std::shared_ptr<Pieces> pieces;
  return AnswerFrom(router_->To(group), item, out, &pieces);
}

bool Dispatcher::AnswerFrom(const Route& route, const RequestItem& item, ResponseItem* out,
                            std::shared_ptr<Pieces>* pieces) {
  auto spec = ToReadSpec(item.get().read());
  if (route.here == nullptr || !spec.ok()) return false;
  spec->on_follower = !item.get().header().forwarded();
  auto point = route.here->reads().TryPrepare(*spec);
  if (!point) return false;
  KVD_FAULT_POINT(kReadPrepared);
  bool served;
  {
    Attempt attempt(pieces);
    absl::Status status = ReadGet(item, route, point->at, out);
    served = attempt.whole() && status.ok();
  }
  if (!served) {
    // A follower forwards the read instead of waiting for its disk.
    if (!route.here->leads()) pieces->reset();
    return false;
  }
  KVD_FAULT_POINT(kReadDone);
  if (!route.here->reads().Confirm(*point)) return false;
  out->set_id(item.id());
  FillHeader(MutableHeaderOf(out), route, point->at);
  return true;
}

bool Dispatcher::AwaitTurn(const RequestPtr& request, const Route& route) {
  if (request->item.multi_get().turn_key().empty() || !route.here->leads()) return false;
  v1::MultiGetRequest* get = request->item.mutable_multi_get();
  std::string key = std::move(*get->mutable_turn_key());
  get->clear_turn_key();
  request->in_turn = true;
  milliseconds tried(std::min<uint64_t>(get->tried_ms(), kTriedMillisMax));
  WaitsOf(request.get()).Begin(RequestWaits::kLocks, loop_->Now());
  turns_.Await(key, tried, [this, alive = lifetime_.Observe(), request] {
    absl::Status stops = absl::UnavailableError("the store is stopping");
    alive.expired() ? Refuse(request->item, Route(), stops, request->done) : Dispatch(request);
  });
  return true;
}

std::function<void()> Dispatcher::EndOfTurns(const RequestItem& write) {
  if (turns_.empty()) return nullptr;
  // A key occurs in a condition and in an operation, but ends only one turn.
  std::set<std::string> keys;
  ForEachKey(write, [&](const std::string& key) {
    if (turns_.Has(key)) keys.insert(key);
  });
  if (keys.empty()) return nullptr;
  return [this, keys = std::move(keys)] {
    for (const std::string& key : keys) turns_.End(key);
  };
}

// A forwarded request is refused, so that its sender learns the leader.
bool Dispatcher::FollowerMayServe(const Request& request, const Route& route) const {
  const v1::MultiGetRequest& keys = request.item.multi_get();
  bool plain = request.item.has_get() ||
               (request.item.has_multi_get() && !keys.tell_unchanged() && keys.turn_key().empty());
  return plain && !request.needs_leader && !request.office && CanForward(request, route);
}

void Dispatcher::ExecuteRead(const RequestPtr& request, const Route& route, bool read_index) {
  auto spec = ToReadSpec(ReadOptionsOf(request->item));
  if (!spec.ok()) return Refuse(request->item, route, spec.status(), request->done);
  if (read_index) spec->mode = raft::ReadMode::kReadIndex;
  if (request->item.etcd_read().any_staleness()) spec->staleness_max = Duration::max();
  spec->of_leader = request->item.multi_get().tell_unchanged();
  spec->on_follower = FollowerMayServe(*request, route);
  BeginReplication(request.get(), route.here->host());
  auto prepared = [this, request, route, spec = *spec](const auto& point) {
    if (!point.ok()) return Read(request, route, point);
    EndReplication(request.get());
    bool defers = !request->preparing && point->ticket && NeedsTurn(*request);
    defers ? ReadInTurn(request, route.group, spec, *point) : Read(request, route, point);
  };
  request->preparing = true;
  route.here->reads().Prepare(*spec, std::move(prepared));
  request->preparing = false;
}

// Later pages use this page's timestamp, so the whole range must be free of overdue keys.
absl::Status Dispatcher::CheckScanExpiry(const RequestItem& item, const Route& route) {
  const v1::KeyRange& range = item.scan().range();
  bool waits = item.has_scan() && ReadsPresent(item.scan().read()) && route.here->leads() &&
               !IsOwnKey(range.start()) &&
               route.here->handlers().expiry.MustAwait({range.start(), range.end()});
  return waits ? ExpiryOverdue(range.start()) : absl::OkStatus();
}

void Dispatcher::Read(const RequestPtr& request, const Route& route,
                      const absl::StatusOr<shard::ReadPoint>& point) {
  if (!point.ok()) {
    Route now = RouteOf(*request);
    if (InfoOf(point.status()).kind == ErrorKind::kNotLeader) {
      if (now.here != nullptr && AwaitLeader(request, now.group, now.here->LeaderExpectedBy()))
        return;
      if (CanForward(*request, now)) return Forward(request, now);
    }
    return Refuse(request->item, now, point.status(), request->done);
  }
  KVD_FAULT_POINT(kReadPrepared);
  ResponseItem out;
  out.set_id(request->item.id());
  absl::Status status = CheckScanExpiry(request->item, route);
  bool whole = true, first = request->pieces == nullptr;
  if (status.ok()) {
    bool scan = request->item.has_scan() && !request->item.scan().probe();
    Attempt attempt(&request->pieces, scan ? kScanReadBytes : 0);
    status = ReadAny(request->item, route, point->at, &out);
    whole = attempt.whole();
  }
  if (!whole && first && ReadsLongRange(request->item, out)) {
    request->pieces = std::make_shared<Pieces>(kLongRangeReadBytes);
    return Read(request, route, point);
  }
  // The leader learns first that a lock is released or a shard has arrived. Its caches are warmer,
  // and a second attempt there needs no round trip.
  bool on_follower = point->ticket && !route.here->leads();
  if (on_follower && (!whole || !status.ok()) && !std::exchange(request->needs_leader, true))
    return Dispatch(request);
  if (!whole) return AwaitDisk(request, route);
  if (InfoOf(status).kind == ErrorKind::kShardMoved)
    return NotServed(request, route, FromAbsl(status.message()));
  // A held read gets a new timestamp later, so that it sees all writes acknowledged by then.
  if (InfoOf(status).kind == ErrorKind::kBusy) {
    route.here->HurryResolves();
    Hold(request, status);
    return route.here->handlers().expiry.Hurry();
  }
  if (!status.ok()) return Refuse(request->item, route, status, request->done);
  KVD_FAULT_POINT(kReadDone);
  // The lease may have run out while reading: then only a round of heartbeats can tell.
  if (!route.here->reads().Confirm(*point)) return ExecuteRead(request, route, /*read_index=*/true);
  FillHeader(MutableHeaderOf(&out), route, point->at);
  if (request->in_turn) out.mutable_multi_get()->set_in_turn(true);
  request->done(std::move(out));
}

absl::Status Dispatcher::ReadAny(const RequestItem& item, const Route& route, Timestamp at,
                                 ResponseItem* out) const {
  if (item.has_get()) return ReadGet(item, route, at, out);
  if (item.has_scan()) return ReadScan(item, route, at, out);
  if (item.has_etcd_read()) return ReadEtcd(item, route, out);
  return ReadMultiGet(item, route, at, out);
}

absl::Status Dispatcher::ReadGet(const RequestItem& item, const Route& route, Timestamp at,
                                 ResponseItem* out) const {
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
    const uint64_t wall_ms = loop_->WallMillis();
    const uint64_t clock_ms = route.here->handlers().expiry.ExpiringMillis().value_or(wall_ms);
    response->set_ttl_ms(std::max<uint64_t>(
        shard::RemainingMillis(expiry, clock_ms, TimestampFromMillis(wall_ms)), 1));
  }
  return absl::OkStatus();
}

absl::Status Dispatcher::ReadMultiGet(const RequestItem& item, const Route& route, Timestamp at,
                                      ResponseItem* out) const {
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

namespace {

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

}  // namespace

// Fills in the first rows, and gives the part of the range that this group serves. If the rows
// reach the request's limit, it may give only the beginning of that part.
absl::StatusOr<KeyRange> Dispatcher::FillScan(const v1::ScanRequest& request, const Route& route,
                                              Timestamp at, v1::ScanResponse* response) {
  const shard::ShardTable& shards = route.here->meta().shards;
  bool few = request.limit() != 0 && !request.probe();
  KeyRange served = Served(shards, request, few ? kLookedAtFirst : ~size_t{0});
  if (served.Empty() || request.probe()) return served;
  ScanSource source{route.here->reader(), at, route.here->empty_ranges(),
                    at >= route.here->meta().clock, &route.here->meta().etcd};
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

// Reads one page from the first unbroken part of the range that this group serves.
absl::Status Dispatcher::ReadScan(const RequestItem& item, const Route& route, Timestamp at,
                                  ResponseItem* out) const {
  const v1::ScanRequest& request = item.scan();
  const shard::ShardTable& shards = route.here->meta().shards;
  KeyRange asked{request.range().start(), request.range().end()};
  const std::string& first = request.reverse() ? asked.end : asked.start;
  const shard::ShardDescriptor* shard = request.reverse() ? shards.Before(first) : shards.At(first);
  if (Served(shards, request, 1).Empty()) return Elsewhere(first);
  if (shard != nullptr && !Attempt::IsAgain() && !request.header().unsampled())
    route.here->NoteRead(*shard, std::max(first, shard->range.start));
  // Between pages the history may have been given up.
  if (at < route.here->meta().floor) {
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

}  // namespace kvd::service
