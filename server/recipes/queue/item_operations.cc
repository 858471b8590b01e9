#include "server/recipes/queue/item_operations.h"

#include <algorithm>

#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::served {
namespace {

std::string DeadLetterOf(const std::string& queue, const v1::RetryOptions& retry) {
  return recipes::DeadLetterOf(queue, retry.dead_letter());
}

// Finds the position of the item that was pushed at the transaction's timestamp. It is among the
// last ones, unless later items have a shorter delay.
absl::StatusOr<std::string> PushedPosition(Transaction& t, const QueueKeys& keys,
                                           const v1::PushRequest& request) {
  const bool delayed = request.delay_ms() != 0;
  EntryQuery query{.prefix = delayed ? keys.delayed : keys.items, .limit = 16, .reverse = true};
  while (true) {
    auto entries = ReadEntries(t, query);
    if (!entries.ok()) return entries.status();
    for (const Entry& entry : *entries) {
      if (entry.version->version() != t.snapshot()) continue;
      // Another group may have committed an item at the same timestamp.
      std::string position = recipes::NumberedKey(delayed ? kDelayedMark : "", entry.number);
      auto found = keys.Read(t, {position});
      if (!found.ok()) return found.status();
      if (!found->empty() && found->front().value == request.value()) return position;
    }
    if (entries->size() < query.limit || entries->back().number == 0)
      return absl::NotFoundError("the item is missing");
    query.last = entries->back().number - 1;
    query.limit *= 2;
  }
}

// Moves an item whose attempt has failed to the end, or to the dead-letter queue.
absl::Status Requeue(Transaction& t, const StoredItem& item, const v1::RetryOptions& retry,
                     QueueWriter* queue, QueueWriter* dead_letters) {
  if (!IsExhausted(item.attempts, retry)) return queue->Move(t, item, retry.delay_ms());
  if (!retry.dead_letter_refusal().empty())
    return absl::PermissionDeniedError(retry.dead_letter_refusal());
  queue->Remove(t, item.position, item.origin);
  return dead_letters->Add(t, item.value, 0, 0).status();
}

absl::StatusOr<bool> CancelIn(Transaction& t, const QueueWriter& queue, const std::string& id,
                              const std::string& origin) {
  const QueueKeys& keys = queue.keys();
  auto moved_to = t.Get(keys.positions + origin);
  if (!moved_to.ok()) return moved_to.status();
  // The caller may lack the permission on a key that other text would name.
  const bool moved = *moved_to != nullptr && IsPosition((*moved_to)->value());
  const std::string position = moved ? (*moved_to)->value() : origin;
  const std::string validated[] = {keys.items + position, keys.claims + position};
  auto read = t.MultiGet(validated);
  auto found = read.ok() ? keys.Read(t, {position}) : read.status();
  if (!found.ok()) return found.status();
  if (found->empty()) {
    if (!moved) return false;
    // A client up to 0.3.0 has removed the item without these keys, or an undo has moved it back.
    t.Delete(keys.origins + position);
    t.Delete(keys.positions + origin);
    return CancelIn(t, queue, id, origin);
  }
  const StoredItem& item = found->front();
  if (item.claimed || ItemId(item.origin, item.value) != id) return false;
  queue.Remove(t, item.position, item.origin);
  return true;
}

}  // namespace

ItemOperations::ItemOperations(Runner* runner, std::function<void(const std::string&)> on_use)
    : runner_(*runner),
      writers_(runner->context().loop,
               [runner, on_use = std::move(on_use)](const std::string& name) {
                 on_use(name);
                 return std::make_shared<QueueWriter>(runner, name);
               }) {}

void ItemOperations::Push(const CallPtr& call) {
  const v1::PushRequest& request = call->request().push();
  const Writer& queue = WriterOf(request.name());
  if (request.has_plan()) return PlanPush(call, queue);
  auto respond = [call = call.get(), &request](const absl::StatusOr<std::string>& position) {
    if (position.ok()) call->response().mutable_push()->set_id(ItemId(*position, request.value()));
    return position.status();
  };
  auto recover = [queue, &request, respond](Transaction& t) {
    return respond(PushedPosition(t, queue->keys(), request));
  };
  runner_.Serve(
      call, queue->IdempotenceOf(*call, recover), [queue, &request, respond](Transaction& t) {
        absl::Status added = respond(queue->Add(t, request.value(), 0, request.delay_ms()));
        queue->Witness(t);
        return added;
      });
}

void ItemOperations::PlanPush(const CallPtr& call, const Writer& queue) {
  const v1::PushRequest& request = call->request().push();
  auto position = std::make_shared<std::string>();
  auto choose = [queue, &request, position](Transaction& t) {
    auto chosen = queue->ReservePosition(t, request.delay_ms());
    if (chosen.ok()) *position = std::move(*chosen);
    return chosen.status();
  };
  auto put = [call, queue, &request, position](Transaction& t) {
    auto present = t.Get(queue->keys().items + *position);
    if (!present.ok()) return present.status();
    if (*present != nullptr) return ConflictError(*position, "another item has this position");
    queue->PutAt(t, *position, request.value(), 0);
    call->response().mutable_push()->set_id(ItemId(*position, request.value()));
    return absl::OkStatus();
  };
  runner_.Run(call->header().owner(), choose, [this, call, &request, put](const Outcome& outcome) {
    if (!outcome.status.ok()) return call->Respond(outcome.status);
    runner_.Plan(call, request.plan(), put,
                 [](ResponseItem& response) { return response.mutable_push()->mutable_plan(); });
  });
}

absl::Status ItemOperations::FinishIn(Transaction& t, const v1::FinishRequest& request,
                                      const Receipt& receipt, QueueWriter* queue,
                                      QueueWriter* dead_letters) {
  const QueueKeys& keys = queue->keys();
  const std::string position = recipes::NumberedKey("", receipt.number);
  t.Require(keys.claims + position, receipt.claim_version);
  t.Require(keys.items + position, receipt.item_version);
  absl::Status status;
  if (request.action() == v1::FinishRequest::DONE) {
    queue->Remove(t, position, receipt.origin);
  } else if (request.action() != v1::FinishRequest::ABANDON) {
    auto found = keys.Read(t, {position});
    if (!found.ok()) return found.status();
    // The conditions fail if the item is missing.
    const StoredItem item = found->empty() ? StoredItem{position, position} : found->front();
    if (request.action() == v1::FinishRequest::RETRY) {
      status = Requeue(t, item, request.retry(), queue, dead_letters);
    } else if (item.attempts_version == receipt.claim_version) {
      t.Delete(keys.attempts + position);
      if (item.attempts > 1) t.Put(keys.attempts + position, std::to_string(item.attempts - 1));
    }
  }
  DeleteLeased(runner_.context(), t, keys.claims + position, receipt.lease);
  return status;
}

void ItemOperations::Finish(const CallPtr& call) {
  const v1::FinishRequest& request = call->request().finish();
  auto receipt = Receipt::Decode(request.receipt());
  if (!receipt.ok()) return call->Respond(receipt.status());
  const Writer& queue = WriterOf(request.name());
  const Writer& dead_letters = request.action() == v1::FinishRequest::RETRY
                                   ? WriterOf(DeadLetterOf(request.name(), request.retry()))
                                   : queue;
  const std::string claim = recipes::NumberedKey(queue->keys().claims, receipt->number);
  auto finished = [call = call.get()](Transaction&) {
    call->response().mutable_finish()->set_finished(true);
    return absl::OkStatus();
  };
  auto finish = [=, this, &request, receipt = *std::move(receipt)](Transaction& t) {
    // The first try of a completion reads nothing.
    if (t.failed_tries() > 0 || request.action() == v1::FinishRequest::RETRY) {
      const std::string keys[] = {claim, recipes::NumberedKey(queue->keys().items, receipt.number)};
      auto stored = t.MultiGet(keys, Validation::kNone);
      if (!stored.ok()) return stored.status();
      auto has = [](Transaction::Value value, uint64_t version) {
        return value != nullptr && value->version() == version;
      };
      if (!has(stored->front(), receipt.claim_version)) return absl::OkStatus();
      if (!has(stored->back(), receipt.item_version)) return absl::OkStatus();
    }
    absl::Status status = FinishIn(t, request, receipt, queue.get(), dead_letters.get());
    return status.ok() ? finished(t) : status;
  };
  runner_.Serve(call, {.primary = claim, .recover = finished}, finish);
}

void ItemOperations::Cancel(const CallPtr& call) {
  const v1::CancelItemRequest& request = call->request().cancel_item();
  auto origin = OriginOfId(request.id());
  if (!origin.ok()) return call->Respond(origin.status());
  const Writer& queue = WriterOf(request.name());
  auto cancel = [call, queue, &request, origin = *std::move(origin)](Transaction& t) {
    auto removed = CancelIn(t, *queue, request.id(), origin);
    if (removed.ok()) call->response().mutable_cancel_item()->set_removed(*removed);
    if (removed.ok() && t.has_writes()) queue->Witness(t);
    return removed.status();
  };
  // The earlier attempt has found the state just before its commit.
  auto recover = [cancel, before = uint64_t{0}](Transaction& t) mutable {
    if (before == 0) before = t.snapshot() - 1;
    absl::Status status = t.ReadAt(before);
    return status.ok() ? cancel(t) : status;
  };
  runner_.Serve(call, queue->IdempotenceOf(*call, recover), cancel);
}

void ItemOperations::RequeueAbandoned(const CallPtr& take, const std::string& position,
                                      const v1::RetryOptions& retry, OutcomeCallback done) {
  const std::string& name = take->request().take().name();
  auto requeue = [queue = WriterOf(name), dead_letters = WriterOf(DeadLetterOf(name, retry)),
                  position, retry](Transaction& t) {
    auto found = queue->keys().Read(t, {position});
    if (!found.ok() || found->empty() || !found->front().abandoned) return found.status();
    queue->keys().RequireUnclaimed(t, found->front());
    return Requeue(t, found->front(), retry, queue.get(), dead_letters.get());
  };
  runner_.Run(take->header().owner(), requeue, std::move(done));
}

void ItemOperations::RetryAbandoned(const CallPtr& take, const std::string& position,
                                    bool exhausted, const OutcomeCallback& done) {
  const v1::TakeRequest& request = take->request().take();
  auto moved = [=, this, &request](const Outcome& outcome) {
    const absl::Status& error = outcome.status;
    const bool refused = absl::IsPermissionDenied(error) || absl::IsFailedPrecondition(error) ||
                         ReasonOf(error) == ErrorReason::kQuotaExceeded;
    if (!refused || !exhausted) return done(outcome);
    // At the head of the queue, the item would block all others.
    constexpr uint64_t kPostponedSeconds = 60;
    v1::RetryOptions later;
    later.set_delay_ms(kPostponedSeconds * 1'000);
    const absl::Status reported = WithPrefix(
        error, "the dead-letter queue ", Printable(DeadLetterOf(request.name(), request.retry())),
        " has refused an item, which is retried in ", kPostponedSeconds, " s: ");
    RequeueAbandoned(take, position, later, [done, reported](const Outcome& postponed) {
      done(postponed.status.ok() ? Outcome{reported} : postponed);
    });
  };
  RequeueAbandoned(take, position, request.retry(), moved);
}

void ItemOperations::Promote(const CallPtr& take, const std::string& position,
                             OutcomeCallback done) {
  auto promote = [queue = WriterOf(take->request().take().name()), position](Transaction& t) {
    auto found = queue->keys().Read(t, {position});
    if (!found.ok() || found->empty()) return found.status();
    queue->keys().RequireUnclaimed(t, found->front());
    return queue->Move(t, found->front(), 0);
  };
  runner_.Run(take->header().owner(), promote, std::move(done));
}

}  // namespace kvd::served
