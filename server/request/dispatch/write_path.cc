#include "server/request/dispatch/write_path.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/items/reservation.h"
#include "proto/types/own_keys.h"
#include "server/group/etcd/errors.h"
#include "server/group/state/transaction_codec.h"
#include "server/request/forward/proxy_writer.h"
#include "server/request/protocol/request_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::service {
namespace {

// A log entry belongs to one group, so it cannot change keys of several groups.
absl::Status CheckOneGroup(const RequestItem& item, Router* router) {
  absl::Status status;
  Route route = router->Find(RoutingKey(item));
  ForEachKey(item, [&](const std::string& key) {
    if (!status.ok()) return;
    Route other = router->Find(key);
    if (!other.group || other.group == route.group) return;
    // The error is not final: an earlier attempt may have found the keys in one group.
    status = AcrossGroupsError(
        key,
        absl::StrCat("keys of one write must be in one group: key ", Printable(RoutingKey(item)),
                     " is in group ", route.group.value(), ", key ", Printable(key), " in group ",
                     other.group.value(), "; send them as separate writes"));
  });
  return status;
}

}  // namespace

bool Lasts(const lease::Office& office, const shard::DataGroup& group) {
  if (group.group() != office.group || !group.leads() || group.term() != office.term) return false;
  const shard::ShardDescriptor* shard = group.meta().shards.Serving(OwnKeysStart());
  return shard != nullptr && shard->epoch == office.epoch;
}

WritePath::WritePath(const DispatchContext* context, RequestRouting* routing,
                     RequestWaiting* waiting)
    : context_(*context),
      routing_(*routing),
      waiting_(*waiting),
      reservations_(context->loop),
      transactions_(std::make_unique<Transactions>(context->loop, context->router,
                                                   std::bind_front(&WritePath::SendStep, this))) {}

void WritePath::ExecuteWrite(const RequestPtr& request, const Route& route) {
  bool several = false;
  if (route.here->ready() && IsHindered(request, route, &several)) return;
  if (!reservations_.empty() && AwaitReservation(request, route.group)) return;
  std::function<void()> end_turns = waiting_.EndOfTurns(request->item);
  auto command = ToCommand(&request->item);
  if (!command.ok()) return routing_.Refuse(request, route, command.status());
  // The steps of a write over several groups follow their coordinator's choice.
  if (command->kind == shard::CommandKind::kWrite) {
    absl::Status known = FitToClusterVersion(route.here->cluster_version(), &*command);
    if (!known.ok()) return routing_.Refuse(request, route, known);
  }
  if (command->kind == shard::CommandKind::kEtcd && command->etcd->has_grant()) {
    const Holding held = route.here->meta().etcd.HoldingOf(command->etcd->lease_owner(),
                                                           context_.options.etcd_leases);
    if (held.count >= held.limit)
      return routing_.Refuse(request, route, etcd::Exhausted(held.LimitText()));
  }
  if (command->kind == shard::CommandKind::kTransaction &&
      command->transaction->kind == shard::TransactionStepKind::kSettle &&
      transactions_->Coordinates(command->transaction->run)) {
    ResponseItem out;
    out.mutable_transaction_step()->set_answer(shard::Encode(shard::TransactionFate{.open = true}));
    return routing_.Respond(request, route, Timestamp(), std::move(out));
  }
  request->BeginReplication(context_.loop, route.here->host());
  // The item has lost its contents to the command, but still determines the type of the response.
  shard::CommandCallback answer = [this, alive = context_.lifetime.Observe(), request, route,
                                   end_turns](absl::StatusOr<shard::CommandResult> result) {
    if (!alive.expired()) request->EndReplication(context_.loop);
    // A write that changed nothing leaves the turn as it is.
    if (end_turns && !alive.expired() && result.ok() && result->conditions_held) end_turns();
    if (!alive.expired() && result.ok() && result->conditions_held)
      EndReservation(route.group, request->item.batch().reservation().id());
    // While this is being destroyed nothing can be looked up any more.
    if (!result.ok() && alive.expired()) return routing_.Refuse(request, Route(), result.status());
    if (!result.ok())
      return routing_.Refuse(request, routing_.RouteOf(*request),
                             routing_.WithNewOwner(result.status(), *request, route));
    KVD_FAULT_POINT(kAnswering);
    ResponseItem out;
    ToResponse(request->item, *result, &out);
    routing_.Respond(request, route, result->applied_at, std::move(out));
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

// A write that the group would refuse when applying it is redirected or held before it is logged.
bool WritePath::IsHindered(const RequestPtr& request, const Route& route, bool* several) {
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
                                           context_.router->Find(*missing).group == moving->peer);
    if (!route.here->CanTransact()) {
      absl::Status across = CheckOneGroup(request->item, context_.router);
      if (!across.ok()) {
        routing_.Refuse(request, route, across);
        return true;
      }
    } else if (elsewhere && shards.Serving(request->key) != nullptr) {
      // The map may not know yet that the key is another group's.
      ErrorInfo now = context_.router->WhoHas(*missing, /*before=*/false, route.group);
      if (now.group) context_.router->Note(*missing, /*before=*/false, route, now);
      *several = true;
      return false;
    }
    waiting_.NotServed(request, route, *missing);
    return true;
  }
  // A step finds out by itself.
  if (!locked || request->item.has_transaction_step()) return false;
  route.here->HurryResolves();
  waiting_.Hold(request, shard::LockedError(*locked));
  return true;
}

bool WritePath::HasRangeElsewhere(const shard::Command& command, const Route& route) {
  // A step of another write finds out by itself.
  if (!route.here->ready() || command.kind != shard::CommandKind::kWrite) return false;
  const shard::ShardTable& shards = route.here->meta().shards;
  for (const shard::Condition& condition : command.conditions) {
    if (!condition.on_range() || shards.ServesRange(condition.range())) continue;
    // The map may not know yet that the rest is another group's.
    std::string next = shards.ServedStart(condition.range()).end;
    ErrorInfo now = context_.router->WhoHas(next, /*before=*/false, route.group);
    if (now.group) context_.router->Note(next, /*before=*/false, route, now);
    return true;
  }
  return false;
}

void WritePath::SendStep(const std::string& key, const shard::Command& step,
                         const v1::Reservation& reservation, Transactions::Answer answer) {
  auto request = std::make_shared<Request>();
  request->key = key;
  request->hops = Request::kHopsMax;
  request->item.mutable_transaction_step()->set_key(key);
  request->item.mutable_transaction_step()->set_step(shard::Encode(step));
  if (reservation.id() != 0)
    *request->item.mutable_transaction_step()->mutable_reservation() = reservation;
  request->done = [answer = std::move(answer)](const ResponseItem& out) {
    if (out.has_error()) return answer(ErrorOf(out));
    if (!out.has_transaction_step())
      return answer(absl::InternalError("the response type does not match the request"));
    answer(out.transaction_step().answer());
  };
  context_.dispatch(request);
}

void WritePath::ExecuteStep(const Route& route, shard::Command step,
                            const v1::Reservation& reservation, shard::CommandCallback done) {
  Participant& participant = transactions_->participant();
  if (step.transaction->kind == shard::TransactionStepKind::kResolve) {
    if (step.transaction->at && !step.transaction->otherwise)
      EndReservation(route.group, reservation.id());
    return participant.Resolve(route.here, std::move(step), /*yields=*/waiting_.held() != 0,
                               std::move(done));
  }
  if (step.transaction->kind != shard::TransactionStepKind::kPrepare)
    return route.here->Submit(std::move(step), std::move(done));
  // The step must not wait: its locks in other groups could block the reserving transaction.
  for (const shard::Operation& operation : step.operations) {
    if (reservations_.ReservedUntil(route.group, operation.key, reservation.id()) != kLongAgo)
      return done(shard::LockedError(operation.key));
  }
  reservations_.Add(route.group, reservation, step.conditions);
  participant.Prepare(route.here, std::move(step),
                      [this, alive = context_.lifetime.Observe(),
                       done = std::move(done)](absl::StatusOr<shard::CommandResult> result) {
                        // No resolve step will resume the writes that have waited for its locks.
                        if (!alive.expired() && !result.ok()) waiting_.ResumeHeld();
                        done(std::move(result));
                      });
}

bool WritePath::AwaitReservation(const RequestPtr& request, GroupId group) {
  const RequestItem& item = request->item;
  if (request->office || !IsRetriableWrite(item)) return false;
  uint64_t id = item.batch().reservation().id();
  MonotonicTime until = WithOperation(item, [&](auto operation) -> MonotonicTime {
    const auto& write = operation.RequestOf(item);
    if constexpr (requires { write.key(); })
      return reservations_.ReservedUntil(group, write.key(), id);
    return kLongAgo;
  });
  for (const v1::BatchOperation& operation : item.batch().operations())
    until = std::max(until, reservations_.ReservedUntil(group, operation.key(), id));
  return waiting_.AwaitReservation(request, group, until);
}

void WritePath::EndReservation(GroupId group, uint64_t id) {
  if (id != 0 && reservations_.Remove(group, id)) waiting_.OnReservationEnded(group);
}

void WritePath::TendTransactions(GroupId group) {
  if (shard::DataGroup* here = context_.router->To(group).here) transactions_->Tend(here);
}

}  // namespace kvd::service
