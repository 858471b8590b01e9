#include "server/request/dispatch/read_path.h"

#include <utility>

#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/request/dispatch/replica_reads.h"
#include "server/request/etcd/answer_query.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

// How much of a file a scan reads from the disk at a time.
constexpr size_t kScanReadBytes = 32 << 10;

// The same for a long range. Each read from the disk repeats the work on the page.
constexpr size_t kLongRangeReadBytes = 512 << 10;

// `partial`: the response up to the first block that is not in memory. A scan that gets some rows
// until then usually continues an earlier page.
bool ReadsLongRange(const RequestItem& item, const ResponseItem& partial) {
  constexpr uint64_t kRowsMin = 16, kShortLimitMax = 250;
  if (!item.has_scan()) return etcd::ReadsRange(item.etcd_read().query());
  const v1::ScanRequest& scan = item.scan();
  return partial.scan().count() >= kRowsMin && !scan.reverse() &&
         (scan.limit() == 0 || scan.limit() > kShortLimitMax);
}

// A replaced cluster serves only reads that claim nothing about the present: those at a timestamp,
// the snapshot scans of exports and backups, and the serializable reads of etcd's API.
absl::Status CheckCurrent(const RequestItem& item, const Route& route) {
  const shard::StandbyState& standby = route.here->meta().standby;
  if (!standby.role.successor) return absl::OkStatus();
  const v1::ReadOptions& read = ReadOptionsOf(item);
  const bool past = read.timestamp() != 0 ||
                    (item.has_scan() && read.consistency() == v1::ReadOptions::SNAPSHOT) ||
                    (item.has_etcd_read() && read.consistency() == v1::ReadOptions::BOUNDED_STALE);
  return past ? absl::OkStatus() : standby.CheckNotReplaced();
}

}  // namespace

bool ReadPath::AnswerAtOnce(const RequestItem& item, ResponseItem* out,
                            std::shared_ptr<Pieces>* pieces) {
  const v1::RequestHeader& header = *HeaderOf(item);
  GroupId meant = header.forwarded() ? GroupId(header.group_id()) : GroupId();
  Route route = routing_.RouteMeant(meant, item.get().key(), /*reverse=*/false);
  if (route.other_loop) return forwarding_.loop_switch()->Answer(route.group, item, out);
  return AnswerFrom(route, item, out, pieces);
}

bool ReadPath::AnswerFrom(const Route& route, const RequestItem& item, ResponseItem* out,
                          std::shared_ptr<Pieces>* pieces) {
  auto spec = ToReadSpec(item.get().read());
  if (route.here == nullptr || !spec.ok()) return false;
  spec->on_follower = !item.get().header().forwarded();
  auto point = route.here->reads().TryPrepare(*spec);
  if (!point || !CheckCurrent(item, route).ok()) return false;
  KVD_FAULT_POINT(kReadPrepared);
  bool served;
  {
    Attempt attempt(pieces);
    absl::Status status = ReadGet(context_.loop, item, route, point->at, out);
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
  MutableHeaderOf(out)->set_read_only(route.here->meta().standby.is_standby());
  routing_.FillHeader(MutableHeaderOf(out), route, point->at);
  return true;
}

// A forwarded request is refused, so that its sender learns the leader.
bool ReadPath::FollowerMayServe(const Request& request, const Route& route) const {
  const v1::MultiGetRequest& keys = request.item.multi_get();
  bool plain = request.item.has_get() ||
               (request.item.has_multi_get() && !keys.tell_unchanged() && keys.turn_key().empty());
  return plain && !request.needs_leader && !request.office &&
         forwarding_.CanForward(request, route);
}

void ReadPath::ExecuteRead(const RequestPtr& request, const Route& route, bool read_index) {
  auto spec = ToReadSpec(ReadOptionsOf(request->item));
  if (!spec.ok()) return routing_.Refuse(request, route, spec.status());
  // Discarded keys are independent of the replicated time and of the floor.
  if (request->item.scan().discarded()) *spec = {.without_copy = true};
  if (read_index) spec->mode = raft::ReadMode::kReadIndex;
  if (request->item.etcd_read().any_staleness()) spec->staleness_max = Duration::max();
  spec->any_lag = request->item.has_etcd_read();
  spec->of_leader = request->item.multi_get().tell_unchanged();
  spec->on_follower = FollowerMayServe(*request, route);
  request->BeginReplication(context_.loop, route.here->host());
  auto prepared = [this, request, route, spec = *spec](const auto& point) {
    if (!point.ok()) return Read(request, route, point);
    request->EndReplication(context_.loop);
    bool defers = !request->preparing && point->ticket && waiting_.NeedsTurn(*request);
    defers ? ReadInTurn(request, route.group, spec, *point) : Read(request, route, point);
  };
  request->preparing = true;
  route.here->reads().Prepare(*spec, std::move(prepared));
  request->preparing = false;
}

// Preparing the read again could wait for the log each time, so it keeps its ticket.
void ReadPath::ReadInTurn(const RequestPtr& request, GroupId group, const shard::ReadSpec& spec,
                          const shard::ReadPoint& point) {
  auto read = [this, request, group, spec, point] {
    Route route = routing_.RouteOf(*request);
    bool stays = route.here != nullptr && route.group == group;
    auto current = stays ? route.here->reads().Renew(spec, point) : std::nullopt;
    current ? Read(request, route, *current) : context_.dispatch(request);
  };
  waiting_.InOwnersTurn(request, std::move(read));
}

void ReadPath::Read(const RequestPtr& request, const Route& route,
                    const absl::StatusOr<shard::ReadPoint>& point) {
  if (!point.ok()) {
    Route now = routing_.RouteOf(*request);
    if (ReasonOf(point.status()) == ErrorReason::kNotLeader) {
      if (now.here != nullptr &&
          waiting_.AwaitLeader(request, now.group, now.here->LeaderExpectedBy()))
        return;
      if (forwarding_.CanForward(*request, now)) return forwarding_.Forward(request, now);
    }
    return routing_.Refuse(request, now, point.status());
  }
  KVD_FAULT_POINT(kReadPrepared);
  ResponseItem out;
  absl::Status status = CheckCurrent(request->item, route);
  if (status.ok()) status = CheckScanExpiry(request->item, route);
  bool whole = true, first = request->pieces == nullptr;
  if (status.ok()) {
    bool scan = request->item.has_scan() && !request->item.scan().probe();
    Attempt attempt(&request->pieces, scan ? kScanReadBytes : 0);
    status = ReadAny(context_.loop, request->item, route, point->at, &out);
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
    return context_.dispatch(request);
  if (!whole) return waiting_.AwaitDisk(request, route);
  if (ReasonOf(status) == ErrorReason::kShardMoved)
    return waiting_.NotServed(request, route, FromAbsl(status.message()));
  // A held read gets a new timestamp later, so that it sees all writes acknowledged by then.
  if (ReasonOf(status) == ErrorReason::kBusy) {
    route.here->HurryResolves();
    waiting_.Hold(request, status);
    return route.here->handlers().expiry.Hurry();
  }
  if (!status.ok()) return routing_.Refuse(request, route, status);
  KVD_FAULT_POINT(kReadDone);
  // The lease may have run out while reading: then only a round of heartbeats can tell.
  if (!route.here->reads().Confirm(*point)) return ExecuteRead(request, route, /*read_index=*/true);
  if (request->in_turn) out.mutable_multi_get()->set_in_turn(true);
  MutableHeaderOf(&out)->set_read_only(route.here->meta().standby.is_standby());
  routing_.Respond(request, route, point->at, std::move(out));
}

}  // namespace kvd::service
