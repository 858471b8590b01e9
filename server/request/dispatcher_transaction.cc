// The dispatcher's part in transactions: their steps and reservations.
#include <algorithm>

#include "proto/items/reservation.h"
#include "server/request/dispatcher.h"

namespace kvd::service {

void Dispatcher::SendStep(const std::string& key, const shard::Command& step,
                          const v1::Reservation& reservation, Transactions::Answer answer) {
  auto request = std::make_shared<Request>();
  request->key = key;
  request->hops = kHopsMax;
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
  Dispatch(request);
}

void Dispatcher::ExecuteStep(const Route& route, shard::Command step,
                             const v1::Reservation& reservation, shard::CommandCallback done) {
  Participant& participant = transactions_->participant();
  if (step.transaction->kind == shard::TransactionStepKind::kResolve) {
    if (step.transaction->at && !step.transaction->otherwise)
      EndReservation(route.group, reservation.id());
    return participant.Resolve(route.here, std::move(step), /*yields=*/!held_.empty(),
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
                      [this, alive = lifetime_.Observe(),
                       done = std::move(done)](absl::StatusOr<shard::CommandResult> result) {
                        // No resolve step will resume the writes that have waited for its locks.
                        if (!alive.expired() && !result.ok()) ResumeHeld();
                        done(std::move(result));
                      });
}

bool Dispatcher::AwaitReservation(const RequestPtr& request, GroupId group) {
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
  if (until == kLongAgo) return false;
  MonotonicTime now = loop_->Now();
  if (request->reservation_deadline == kLongAgo)
    request->reservation_deadline = now + milliseconds(kReservationMillisMax);
  until = std::min(until, request->reservation_deadline);
  bool waits =
      now < until && reservation_wait_.Add(group, until, item.ByteSizeLong(), Redispatch(request));
  if (waits) WaitsOf(request.get()).Begin(RequestWaits::kLocks, now);
  return waits;
}

void Dispatcher::EndReservation(GroupId group, uint64_t id) {
  if (id != 0 && reservations_.Remove(group, id)) reservation_wait_.Wake(group);
}

}  // namespace kvd::service
