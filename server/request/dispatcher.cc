#include "server/request/dispatcher.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/running_loop.h"
#include "server/group/state/transaction_codec.h"
#include "server/request/atomic_deletion.h"
#include "server/request/client_request.h"
#include "server/request/protocol/client_ranges.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/request_options.h"

namespace kvd::service {
namespace {

// One log entry is one group's: what names keys of several can't be done at once.
absl::Status CheckOneGroup(const RequestItem& item, Router* router) {
  absl::Status status;
  Route route = router->Find(RoutingKey(item));
  ForEachKey(item, [&](const std::string& key) {
    if (!status.ok()) return;
    Route other = router->Find(key);
    if (!other.group || other.group == route.group) return;
    // No verdict: an earlier attempt may have been applied when they were one group's.
    status = AcrossGroupsError(
        key,
        absl::StrCat("keys of one write must be in one group: key ", Printable(RoutingKey(item)),
                     " is in group ", route.group.value(), ", key ", Printable(key), " in group ",
                     other.group.value(), "; send them as separate writes"));
  });
  return status;
}

}  // namespace

Dispatcher::Dispatcher(Loop* loop, Router* router, Forwarder* forwarder, Identity identity,
                       const DispatcherOptions& options)
    : loop_(loop),
      router_(router),
      forwarder_(forwarder),
      identity_(std::move(identity)),
      options_(options),
      forward_monitor_(loop, router, forwarder),
      proxy_writer_(loop),
      reservations_(loop),
      reservation_wait_(loop, options.held_max, options.held_bytes_max),
      transactions_(std::make_unique<Transactions>(
          loop, router,
          [this](const std::string& key, const shard::Command& step,
                 const v1::Reservation& reservation, Transactions::Answer answer) {
            SendStep(key, step, reservation, std::move(answer));
          })),
      turns_(loop),
      leader_wait_(loop, options.held_max, options.held_bytes_max),
      watches_(std::make_unique<watch::ChangePolls>(loop, router, options.watch)),
      leases_(std::make_unique<lease::LeaseKeeper>(
          loop, router, [this](const lease::Office& office, RequestItem item, ItemCallback done) {
            ExecuteIn(office, std::move(item), std::move(done));
          })) {}

Dispatcher::~Dispatcher() {
  lifetime_.End();
  turns_.EndAll();
  transactions_.reset();
  watches_.reset();
  leases_.reset();
  // A live transaction would follow a refused step with another one, which cannot be routed now.
  leader_wait_.ResumeAll();
  reservation_wait_.ResumeAll();
  std::deque<Held> held;
  held.swap(held_);
  for (auto& [id, awaiting] : std::exchange(awaiting_, {})) held.push_back({awaiting.request});
  for (Held& h : held) {
    Refuse(h.request->item, Route(), absl::UnavailableError("the store is stopping"),
           h.request->done);
  }
}

void Dispatcher::FillHeader(v1::ResponseHeader* header, const Route& route, Timestamp token) const {
  header->set_cluster_id(identity_.cluster.value());
  header->set_store_id(identity_.store.value());
  header->set_group_id(route.group.value());
  header->set_token(token.value());
  header->set_leader_address(route.told_address());
}

absl::Status Dispatcher::Check(const RequestItem& item) const {
  const v1::RequestHeader* header = HeaderOf(item);
  if (header == nullptr) return absl::InvalidArgumentError("request: the item is empty");
  ClusterId named(header->cluster_id());
  if (named && named != identity_.cluster) return WrongClusterError(identity_.cluster, named);
  size_t bytes = item.ByteSizeLong();
  if (bytes > kMessageBytesMax) return LimitError("request", kRequestBytesMax, bytes, "bytes");
  if (item.has_transaction_step() && !header->forwarded())
    return absl::InvalidArgumentError("transaction_step: only stores send it; use batch");
  if ((item.has_etcd_write() || item.has_etcd_read()) && !header->forwarded())
    return absl::InvalidArgumentError("etcd_write, etcd_read: only stores send them");
  // What a store passes on was checked there, or comes from an older one that lets more through.
  if (!header->forwarded()) {
    absl::Status options = CheckOptions(item);
    if (options.ok()) options = history_->CheckRequest(item);
    if (!options.ok()) return options;
  }
  return CheckRead(item);
}

void Dispatcher::Refuse(const RequestItem& item, const Route& route, const absl::Status& status,
                        const ItemCallback& done) {
  ResponseItem out;
  out.set_id(item.id());
  absl::Status told = status;
  // Who is in the way here knows of no addresses.
  if (InfoOf(status).kind == ErrorKind::kNotLeader) told = NotLeadingError(route, identity_.store);
  // A replica that is too stale refuses a bounded-stale read, and the client asks another one.
  if (route.group && HeaderOf(item) != nullptr &&
      ReadOptionsOf(item).consistency() != v1::ReadOptions::BOUNDED_STALE)
    refusals_.Note(loop_->Now(), route.group, RoutingKey(item), told);
  SetError(told, &out);
  done(std::move(out));
}

void Dispatcher::Execute(RequestItem item, ItemCallback done) {
  KVD_CHECK_LOOP(loop_);
  done = ComesHome<ResponseItem>(loop_, std::move(done));
  absl::Status status = Check(item);
  if (!status.ok()) return Refuse(item, Route(), status, done);
  if (item.has_locate()) return Locate(item, done);
  if (!HeaderOf(item)->forwarded()) {
    status = RewriteClientRequest(loop_, &item, &done);
    if (!status.ok()) return Refuse(item, Route(), status, done);
    if (HasEqualBounds(item.delete_range().range())) return DeleteNothing(item, done);
    if (item.delete_range().atomic()) return DeleteAtomically(loop_, this, item, std::move(done));
  }
  std::shared_ptr<Pieces> pieces;
  if (item.has_get()) {
    ResponseItem out;
    if (AnswerAtOnce(item, &out, &pieces)) return done(std::move(out));
  }
  auto request = std::make_shared<Request>();
  request->key = RoutingKey(item);
  request->reverse = item.has_scan() && item.scan().reverse();
  bool forwarded = HeaderOf(item)->forwarded();
  request->hops = forwarded ? 0 : kHopsMax;
  if (forwarded) request->meant = GroupId(HeaderOf(item)->group_id());
  request->item = std::move(item);
  request->done = std::move(done);
  request->pieces = std::move(pieces);
  request->pieces != nullptr ? AwaitDisk(request, RouteOf(*request)) : Dispatch(request);
}

void Dispatcher::DeleteNothing(const RequestItem& item, const ItemCallback& done) const {
  ResponseItem out;
  out.set_id(item.id());
  out.mutable_delete_range()->set_atomic(item.delete_range().atomic());
  FillHeader(MutableHeaderOf(&out), Route(), Timestamp());
  done(std::move(out));
}

void Dispatcher::Locate(const RequestItem& item, const ItemCallback& done) {
  constexpr size_t kUsual = 100;
  const v1::LocateRequest& request = item.locate();
  size_t most = request.limit() == 0 ? kUsual : request.limit();
  ResponseItem out;
  out.set_id(item.id());
  FillHeader(out.mutable_locate()->mutable_header(), Route(), Timestamp());
  for (const LocatedShard& located : router_->Locate(request.start(), request.end(), most)) {
    auto* shard = out.mutable_locate()->add_shards();
    shard->set_start(located.range.start);
    shard->set_end(located.range.end);
    shard->set_shard_id(located.shard.value());
    shard->set_epoch(located.epoch.value());
    shard->set_group_id(located.route.group.value());
    shard->set_leader_address(located.route.told_address());
  }
  if (request.stores()) {
    for (std::string& address : router_->StoreAddresses(kLocateStoresMax))
      out.mutable_locate()->add_store_addresses(std::move(address));
  }
  done(std::move(out));
}

Route Dispatcher::RouteMeant(GroupId meant, std::string_view key, bool reverse) {
  if (meant) {
    Route route = router_->To(meant);
    if (route.here != nullptr || route.beside) return route;
  }
  return reverse ? router_->FindBefore(key) : router_->Find(key);
}

Route Dispatcher::RouteOf(const Request& request) {
  return RouteMeant(request.meant, request.key, request.reverse);
}

absl::Status Dispatcher::WithNewOwner(const absl::Status& refusal, const Request& request,
                                      const Route& route) {
  if (InfoOf(refusal).kind != ErrorKind::kShardMoved) return refusal;
  ErrorInfo now = router_->WhoHas(request.key, request.reverse, route.group);
  return now.group ? ShardMovedError(FromAbsl(refusal.message()), now) : refusal;
}

void Dispatcher::Dispatch(const RequestPtr& request) {
  KVD_CHECK_LOOP(loop_);
  if (request->waits != nullptr) request->waits->End(loop_->Now());
  Route route = RouteOf(*request);
  if (!route.group) {
    return Refuse(request->item, route,
                  absl::UnavailableError(absl::StrCat("this store does not know the owner of key ",
                                                      Printable(request->key), " yet")),
                  request->done);
  }
  if (Gather(request, route)) return;
  // What was passed on to this store is for its replica, whether that leads or not.
  bool stays = HeaderOf(request->item)->forwarded();
  if (route.other_loop || (route.beside && stays)) return ToOtherLoop(request, route);
  bool of_leader = request->item.has_changes() || request->item.has_lease();
  bool read = IsRead(request->item) && !of_leader;
  bool lasts = !request->office || IsRead(request->item) ||
               (route.here != nullptr && Lasts(*request->office, *route.here));
  if (!lasts) {
    absl::Status over = NotLeaderError(route.group, StoreId(), "");
    return Refuse(request->item, route, over, request->done);
  }
  if (!read && route.here != nullptr &&
      AwaitLeader(request, route.group, route.here->LeaderExpectedBy()))
    return;
  bool elsewhere = route.here == nullptr || (!read && !route.here->leads());
  if (elsewhere && CanForward(*request, route)) return Forward(request, route);
  if (route.here == nullptr) {
    return Refuse(request->item, route, NotLeadingError(route, identity_.store), request->done);
  }
  if (read && (AwaitTurn(request, route) || AwaitRevision(request, route))) return;
  if (read) return ExecuteRead(request, route, /*read_index=*/false);
  if (request->item.has_changes()) return AwaitChanges(request, route);
  if (request->item.has_lease()) return AskOfLeases(request, route);
  ExecuteWrite(request, route);
}

// What would be refused when it is applied goes elsewhere, or waits, at once.
bool Dispatcher::IsHindered(const RequestPtr& request, const Route& route, bool* several) {
  const shard::ShardTable& shards = route.here->meta().shards;
  const shard::TransactionTable& transactions = route.here->meta().transactions;
  const Participant& participant = transactions_->participant();
  std::optional<std::string> missing, locked;
  ForEachKey(request->item, [&](const std::string& key) {
    if (!missing && shards.Serving(key) == nullptr) missing = key;
    if (!locked && (transactions.IsLocked(key) || participant.IsAboutToLock(key))) locked = key;
  });
  if (missing) {
    const shard::ShardDescriptor* moving = shards.At(*missing);
    // The source serves a shard during its copy, which can take minutes.
    bool elsewhere = moving == nullptr || (moving->state == shard::ShardState::kImporting &&
                                           router_->Find(*missing).group == moving->peer);
    if (!route.here->CanTransact()) {
      absl::Status across = CheckOneGroup(request->item, router_);
      if (!across.ok()) {
        Refuse(request->item, route, across, request->done);
        return true;
      }
    } else if (elsewhere && shards.Serving(request->key) != nullptr) {
      // The map may not know yet that the key is another group's.
      ErrorInfo now = router_->WhoHas(*missing, /*before=*/false, route.group);
      if (now.group) router_->Note(*missing, /*before=*/false, route, now);
      *several = true;
      return false;
    }
    NotServed(request, route, *missing);
    return true;
  }
  // A step finds out by itself.
  if (!locked || request->item.has_transaction_step()) return false;
  route.here->HurryResolves();
  Hold(request, shard::LockedError(*locked));
  return true;
}

void Dispatcher::ExecuteWrite(const RequestPtr& request, const Route& route) {
  bool several = false;
  if (route.here->ready() && IsHindered(request, route, &several)) return;
  if (!reservations_.empty() && AwaitReservation(request, route.group)) return;
  std::function<void()> end_turns = EndOfTurns(request->item);
  auto command = ToCommand(&request->item);
  if (!command.ok()) return Refuse(request->item, route, command.status(), request->done);
  // The steps of a write over several groups follow their coordinator's choice.
  if (command->kind == shard::CommandKind::kWrite) {
    absl::Status known = FitToClusterVersion(route.here->cluster_version(), &*command);
    if (!known.ok()) return Refuse(request->item, route, known, request->done);
  }
  if (command->kind == shard::CommandKind::kTransaction &&
      command->transaction->kind == shard::TransactionStepKind::kSettle &&
      transactions_->Coordinates(command->transaction->run)) {
    ResponseItem out;
    out.set_id(request->item.id());
    out.mutable_transaction_step()->set_answer(shard::Encode(shard::TransactionFate{.open = true}));
    FillHeader(MutableHeaderOf(&out), route, Timestamp());
    return request->done(std::move(out));
  }
  BeginReplication(request.get(), route.here->host());
  // What is left of the item tells which response to make.
  shard::CommandCallback answer = [this, alive = lifetime_.Observe(), request, route,
                                   end_turns](absl::StatusOr<shard::CommandResult> result) {
    if (!alive.expired()) EndReplication(request.get());
    // A write that changed nothing leaves the turn as it is.
    if (end_turns && !alive.expired() && result.ok() && result->conditions_held) end_turns();
    if (!alive.expired() && result.ok() && result->conditions_held)
      EndReservation(route.group, request->item.batch().reservation().id());
    // While this is being destroyed nothing can be looked up any more.
    if (!result.ok() && alive.expired())
      return Refuse(request->item, Route(), result.status(), request->done);
    if (!result.ok())
      return Refuse(request->item, RouteOf(*request),
                    WithNewOwner(result.status(), *request, route), request->done);
    KVD_FAULT_POINT(kAnswering);
    ResponseItem out;
    out.set_id(request->item.id());
    ToResponse(request->item, *result, &out);
    FillHeader(MutableHeaderOf(&out), route, result->applied_at);
    request->done(std::move(out));
  };
  if (command->kind == shard::CommandKind::kTransaction)
    return ExecuteStep(route, *std::move(command), request->item.transaction_step().reservation(),
                       std::move(answer));
  const v1::Reservation& reservation = request->item.batch().reservation();
  reservations_.Add(route.group, reservation, command->conditions);
  several = several || HasRangeElsewhere(*command, route);
  if (several) {
    std::function<bool(const shard::DataGroup&)> may_begin;
    if (request->office)
      may_begin = [office = *request->office](const auto& group) { return Lasts(office, group); };
    return transactions_->Begin(route.group, *std::move(command), reservation, std::move(answer),
                                std::move(may_begin));
  }
  route.here->Submit(*std::move(command), std::move(answer));
}

bool Dispatcher::HasRangeElsewhere(const shard::Command& command, const Route& route) {
  // A step of another write finds out by itself.
  if (!route.here->ready() || command.kind != shard::CommandKind::kWrite) return false;
  const shard::ShardTable& shards = route.here->meta().shards;
  for (const shard::Condition& condition : command.conditions) {
    if (!condition.on_range() || shards.ServesRange(condition.range())) continue;
    // The map may not know yet that the rest is another group's.
    std::string next = shards.ServedStart(condition.range()).end;
    ErrorInfo now = router_->WhoHas(next, /*before=*/false, route.group);
    if (now.group) router_->Note(next, /*before=*/false, route, now);
    return true;
  }
  return false;
}

void Dispatcher::NotServed(const RequestPtr& request, const Route& route, std::string_view key) {
  const shard::ShardTable& shards = route.here->meta().shards;
  bool before = request->reverse;
  const shard::ShardDescriptor* shard = before ? shards.Before(key) : shards.At(key);
  if (shard != nullptr && shard->state == shard::ShardState::kImporting && route.here->ready())
    return Hold(request, BusyError("the shard is still moving to this group", 50));
  ErrorInfo now = router_->WhoHas(key, before, route.group);
  absl::Status status = ShardMovedError(
      absl::StrCat("group ", route.group.value(), " does not serve key ", Printable(key)), now);
  if (request->hops > 0 && now.group && now.group != route.group) {
    --request->hops;
    router_->Note(key, before, route, InfoOf(status));
    // The keys of a multi-get may be several groups' by now.
    if (request->item.has_multi_get() || RouteOf(*request).group != route.group)
      return Dispatch(request);
  }
  Refuse(request->item, route, status, request->done);
}

// It is about to be served here: whoever sent it was told so by the group that had it. Or what it
// asks for is just being decided.
void Dispatcher::Hold(const RequestPtr& request, absl::Status late) {
  size_t bytes = request->item.ByteSizeLong();
  if (held_.size() >= options_.held_max || held_bytes_ + bytes > options_.held_bytes_max) {
    return Refuse(request->item, RouteOf(*request),
                  BusyError("too many requests are waiting on this store", 50), request->done);
  }
  WaitsOf(request.get()).Begin(RequestWaits::kLocks, loop_->Now());
  uint64_t id = next_held_++;
  Held held{request, bytes, nullptr, id, std::move(late)};
  // Other shards' changes look at it again, and give it no more time.
  if (request->held_until == kLongAgo) request->held_until = loop_->Now() + options_.hold_max;
  Duration left = std::max<Duration>(request->held_until - loop_->Now(), Duration::zero());
  held.timer = loop_->After(left, [this, id] {
    auto it = std::find_if(held_.begin(), held_.end(), [id](const Held& h) { return h.id == id; });
    if (it == held_.end()) return;
    Held late = std::move(*it);
    held_.erase(it);
    held_bytes_ -= late.bytes;
    Refuse(late.request->item, RouteOf(*late.request), late.late, late.request->done);
  });
  held_.push_back(std::move(held));
  held_bytes_ += bytes;
}

void Dispatcher::OnShardsChanged() {
  watches_->OnShardsChanged();
  leases_->LookAgain();
  ResumeHeld();
}

// Not within the turn that applies the change.
void Dispatcher::ResumeHeld() {
  if (held_.empty()) return;
  loop_->Post(lifetime_.Bind([this] {
    std::deque<Held> held;
    held.swap(held_);
    held_bytes_ = 0;
    for (Held& h : held) Dispatch(h.request);
  }));
}

}  // namespace kvd::service
