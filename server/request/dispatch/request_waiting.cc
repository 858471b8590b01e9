#include "server/request/dispatch/request_waiting.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/items/reservation.h"
#include "server/admission/request_queue.h"
#include "server/request/etcd/answer_query.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

// Clients that have tried for longer get their turn at a key earlier, up to this age.
constexpr uint64_t kTriedMillisMax = 60'000;

}  // namespace

RequestWaiting::RequestWaiting(const DispatchContext* context, RequestRouting* routing)
    : context_(*context),
      routing_(*routing),
      reservation_wait_(context->loop, context->options.held_max, context->options.held_bytes_max),
      turns_(context->loop),
      leader_wait_(context->loop, context->options.held_max, context->options.held_bytes_max) {}

void RequestWaiting::EndWaits() {
  KVD_CHECK(context_.lifetime.ended());
  leader_wait_.ResumeAll();
  reservation_wait_.ResumeAll();
  std::deque<Held> held = std::exchange(held_, {});
  for (auto& [id, awaiting] : std::exchange(awaiting_, {})) held.push_back({awaiting.request});
  for (const Held& one : held)
    routing_.Refuse(one.request, Route(), absl::UnavailableError("the store is stopping"));
}

// The request's shard is about to arrive here, or an output in its range is about to be decided.
void RequestWaiting::Hold(const RequestPtr& request, absl::Status late) {
  size_t bytes = request->item.ByteSizeLong();
  if (held_.size() >= context_.options.held_max ||
      held_bytes_ + bytes > context_.options.held_bytes_max) {
    return routing_.Refuse(request, routing_.RouteOf(*request),
                           BusyError("too many requests are waiting on this store", 50));
  }
  request->BeginWait(context_.loop, RequestWaits::kLocks);
  uint64_t id = next_held_++;
  Held held{request, bytes, nullptr, id, std::move(late)};
  // A change of another shard dispatches the request again, but does not extend its time limit.
  if (request->held_until == kLongAgo)
    request->held_until = context_.loop->Now() + context_.options.hold_max;
  Duration left = std::max<Duration>(request->held_until - context_.loop->Now(), Duration::zero());
  held.timer = context_.loop->After(left, [this, id] {
    auto it = std::find_if(held_.begin(), held_.end(), [id](const Held& h) { return h.id == id; });
    if (it == held_.end()) return;
    Held late = std::move(*it);
    held_.erase(it);
    held_bytes_ -= late.bytes;
    routing_.Refuse(late.request, routing_.RouteOf(*late.request), late.late);
  });
  held_.push_back(std::move(held));
  held_bytes_ += bytes;
}

// Not within the turn that applies the change.
void RequestWaiting::ResumeHeld() {
  if (held_.empty()) return;
  context_.loop->Post(context_.lifetime.Bind([this] {
    std::deque<Held> held;
    held.swap(held_);
    held_bytes_ = 0;
    for (Held& h : held) context_.dispatch(h.request);
  }));
}

void RequestWaiting::NotServed(const RequestPtr& request, const Route& route,
                               std::string_view key) {
  const shard::ShardTable& shards = route.here->meta().shards;
  bool before = request->reverse;
  const shard::ShardDescriptor* shard = before ? shards.Before(key) : shards.At(key);
  if (shard != nullptr && shard->state == shard::ShardState::kImporting && route.here->ready())
    return Hold(request, BusyError("the shard is still moving to this group", 50));
  ErrorInfo now = context_.router->WhoHas(key, before, route.group);
  absl::Status status = ShardMovedError(
      absl::StrCat("group ", route.group.value(), " does not serve key ", Printable(key)), now);
  if (request->hops > 0 && now.group && now.group != route.group) {
    --request->hops;
    context_.router->Note(key, before, route, InfoOf(status));
    // The keys of a multi-get may be several groups' by now.
    if (request->item.has_multi_get() || routing_.RouteOf(*request).group != route.group)
      return context_.dispatch(request);
  }
  routing_.Refuse(request, route, status);
}

bool RequestWaiting::AwaitLeader(const RequestPtr& request, GroupId group, MonotonicTime until) {
  // Below half of a client's attempt timeout, after which the client reduces its window.
  constexpr Duration kWaitMax = milliseconds(900);
  if (until == kLongAgo || context_.lifetime.ended()) return false;
  MonotonicTime now = context_.loop->Now();
  if (request->leader_deadline == kLongAgo) request->leader_deadline = now + kWaitMax;
  until = std::min(until, request->leader_deadline);
  bool waits = now < until &&
               leader_wait_.Add(group, until, request->item.ByteSizeLong(), Redispatch(request));
  if (waits) request->BeginWait(context_.loop, RequestWaits::kReplication);
  return waits;
}

bool RequestWaiting::AwaitReservation(const RequestPtr& request, GroupId group,
                                      MonotonicTime until) {
  if (until == kLongAgo) return false;
  MonotonicTime now = context_.loop->Now();
  if (request->reservation_deadline == kLongAgo)
    request->reservation_deadline = now + milliseconds(kReservationMillisMax);
  until = std::min(until, request->reservation_deadline);
  bool waits = now < until && reservation_wait_.Add(group, until, request->item.ByteSizeLong(),
                                                    Redispatch(request));
  if (waits) request->BeginWait(context_.loop, RequestWaits::kLocks);
  return waits;
}

bool RequestWaiting::AwaitRevision(const RequestPtr& request, const Route& route) {
  constexpr Duration kAwaitMax = std::chrono::seconds(1);
  int64_t revision = request->item.etcd_read().await_revision();
  const etcd::Keyspace& keyspace = route.here->meta().etcd;
  if (!keyspace.open() || revision <= keyspace.revision) return false;
  request->item.mutable_etcd_read()->clear_await_revision();
  AwaitingId id{route.group, next_held_++};
  awaiting_[id] = {request, revision,
                   context_.loop->After(kAwaitMax, [this, id] { EndAwaiting(id); })};
  return true;
}

// Not within the turn that applies the change.
void RequestWaiting::EndAwaiting(AwaitingId id) {
  auto awaiting = awaiting_.find(id);
  if (awaiting == awaiting_.end() || awaiting->second.revision == 0) return;
  awaiting->second.revision = 0;
  context_.loop->Post(context_.lifetime.Bind(
      [this, id] { context_.dispatch(awaiting_.extract(id).mapped().request); }));
}

void RequestWaiting::OnRevision(GroupId group, int64_t revision) {
  for (auto it = awaiting_.lower_bound({group, 0});
       it != awaiting_.end() && it->first.first == group; ++it) {
    if (it->second.revision <= revision) EndAwaiting(it->first);
  }
}

bool RequestWaiting::AwaitTurn(const RequestPtr& request, const Route& route) {
  if (request->item.multi_get().turn_key().empty() || !route.here->leads()) return false;
  v1::MultiGetRequest* get = request->item.mutable_multi_get();
  std::string key = std::move(*get->mutable_turn_key());
  get->clear_turn_key();
  request->in_turn = true;
  milliseconds tried(std::min<uint64_t>(get->tried_ms(), kTriedMillisMax));
  request->BeginWait(context_.loop, RequestWaits::kLocks);
  turns_.Await(key, tried, [this, alive = context_.lifetime.Observe(), request] {
    absl::Status stops = absl::UnavailableError("the store is stopping");
    alive.expired() ? routing_.Refuse(request, Route(), stops) : context_.dispatch(request);
  });
  return true;
}

std::function<void()> RequestWaiting::EndOfTurns(const RequestItem& write) {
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

void RequestWaiting::AwaitDisk(const RequestPtr& request, const Route& route) {
  KVD_FAULT_POINT(kReadAwaitsDisk);
  if (route.here == nullptr) return context_.dispatch(request);
  request->BeginWait(context_.loop, RequestWaits::kDisk);
  auto fetched = [this, request] {
    if (!NeedsTurn(*request)) return context_.dispatch(request);
    requests_->Resume(HeaderOf(request->item)->owner(), Redispatch(request));
  };
  route.here->disk().Fetch(request->pieces, UnlessStopped(request, std::move(fetched)));
}

bool RequestWaiting::NeedsTurn(const Request& request) const {
  if (requests_ == nullptr) return false;
  const RequestItem& item = request.item;
  if (item.has_scan()) return !item.scan().probe();
  return requests_->HasLargeReads(HeaderOf(item)->owner()) ||
         (item.has_etcd_read() && etcd::ReadsRange(item.etcd_read().query()));
}

void RequestWaiting::InOwnersTurn(const RequestPtr& request, Task task) {
  requests_->Resume(HeaderOf(request->item)->owner(), UnlessStopped(request, std::move(task)));
}

Task RequestWaiting::UnlessStopped(const RequestPtr& request, Task task) {
  return [alive = context_.lifetime.Observe(), request, task = std::move(task)]() mutable {
    if (!alive.expired()) return task();
    request->done(ErrorItem(absl::UnavailableError("the store is stopping"), request->item.id()));
  };
}

Task RequestWaiting::Redispatch(const RequestPtr& request) {
  return UnlessStopped(request, [this, request] { context_.dispatch(request); });
}

}  // namespace kvd::service
