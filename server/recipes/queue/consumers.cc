#include "server/recipes/queue/consumers.h"

#include <algorithm>

#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::served {
namespace {

constexpr int kClaimsInFlightMax = 256;

}  // namespace

void Consumers::Take(const CallPtr& call) {
  const uint64_t given = call->request().take().ticket();
  last_ticket_ = std::max(last_ticket_ + 1, queue_->NowMicros());
  // A retry must not wait: an earlier attempt may have claimed items.
  if (call->is_retry()) call->EndWait();
  if (call->request().take().count() > std::max<size_t>(ready_.size(), 1)) reads_end_ = true;
  Wait({{given != 0 ? given : last_ticket_, ++arrivals_}, call});
  Advance();
}

void Consumers::Wait(Waiter waiter) {
  const Turn turn = waiter.turn;
  Call& call = *waiter.call;
  if (call.withdrawn()) return Conclude(waiter, absl::OkStatus());
  waiters_.emplace(turn, std::move(waiter));
  if (!call.request().take().uncounted()) counting_.insert(turn);
  if (call.wait_is_over()) {
    expired_[turn] = passes_ + 1;
  } else {
    call.AtEndOfWait([this, turn] { OnEndOfWait(turn); });
  }
}

void Consumers::OnEndOfWait(Turn turn) {
  const Call& call = *waiters_.at(turn).call;
  if (call.withdrawn() || call.request().take().wait().continues())
    return Conclude(Remove(turn), absl::OkStatus());
  expired_[turn] = passes_ + 1;
  Advance();
}

Consumers::Waiter Consumers::Remove(Turn turn) {
  expired_.erase(turn);
  counting_.erase(turn);
  Waiter waiter = std::move(waiters_.extract(turn).mapped());
  waiter.call->AtEndOfWait(nullptr);
  return waiter;
}

void Consumers::Conclude(const Waiter& waiter, const absl::Status& status) {
  const CallPtr& call = waiter.call;
  call->response().mutable_take()->set_ticket(waiter.turn.first);
  runner_.Settle(call, IdempotenceOfTake(queue_, call), status,
                 [call](const Outcome& outcome) { call->Respond(outcome.status); });
}

// The callers' retries begin with a new watch.
void Consumers::Fail(const absl::Status& error) {
  watch_.reset();
  watching_ = false;
  while (!waiters_.empty()) Conclude(Remove(waiters_.begin()->first), error);
}

void Consumers::Advance() {
  again_ = true;
  if (std::exchange(advancing_, true)) return;
  const std::shared_ptr<Consumers> self = shared_from_this();
  while (std::exchange(again_, false)) Step();
  advancing_ = false;
}

void Consumers::Step() {
  if (waiters_.empty() || refilling_) return;
  if (watch_ == nullptr) {
    v1::WatchRequest request;
    request.mutable_range()->set_start(recipes::NumberedKey(queue_->keys().claims, 0));
    request.mutable_range()->set_end(PrefixEnd(queue_->keys().delayed));
    request.set_keys_only(true);
    watch_ = runner_.context().watch(request, std::bind_front(&Consumers::OnWatch, this));
  }
  if (!watching_) return;
  if (std::exchange(restarted_, false)) return Refill(0);
  PromoteDue();
  // A batch should include the items that the watch has yet to report.
  if (std::exchange(reads_end_, false)) ready_.CutAtEnd();
  while (!waiters_.empty() && claiming_ < kClaimsInFlightMax) {
    const auto& [turn, waiter] = *waiters_.begin();
    const bool too_few = ready_.size() < WantedBy(waiter);
    if (too_few && ready_.horizon() != ReadyItems::kAll) return Refill(ready_.horizon());
    if (ready_.empty() || (too_few && promoting_)) break;
    ClaimFor(Remove(turn));
  }
  // A claim in flight may fail, and leave its items.
  if (expired_.empty() || !ready_.empty() || promoting_ || retrying_ + claiming_ > 0 || again_)
    return;
  for (const auto& [turn, pass] : std::map(expired_)) {
    if (pass <= passes_ && !moved_) Conclude(Remove(turn), absl::OkStatus());
  }
  if (!expired_.empty()) Refill(0);
}

size_t Consumers::WantedBy(const Waiter& waiter) {
  return waiter.alone ? 1 : std::max(waiter.call->request().take().count(), 1U);
}

void Consumers::ClaimFor(Waiter waiter) {
  auto claim = std::make_shared<Claim>();
  const CallPtr call = waiter.call;
  claim->numbers = ready_.Pick(WantedBy(waiter));
  ++claiming_;
  runner_.Try(
      call, IdempotenceOfTake(queue_, call),
      [this, claim, call = call.get()](Transaction& t) {
        return ClaimItems(t, *queue_, call, claim.get());
      },
      [self = shared_from_this(), waiter = std::move(waiter), claim](const Outcome& outcome) {
        self->OnClaimed(waiter, claim, outcome);
        self->Advance();
      });
}

void Consumers::OnClaimed(Waiter waiter, const std::shared_ptr<Claim>& claim,
                          const Outcome& outcome) {
  --claiming_;
  const absl::Status& error = outcome.status;
  if (error.ok() && !claim->abandoned.empty() && !outcome.applied)
    return RetryAbandoned(waiter, claim);
  // After an earlier attempt was found, this one has claimed nothing.
  const bool as_read = error.ok() && outcome.applied == claim->committed;
  for (uint64_t number : claim->numbers)
    ready_.PutBack(number, !as_read || std::ranges::count(claim->left, number) != 0);
  if (outcome.applied) return waiter.call->Respond(error);
  const bool too_large =
      absl::IsInvalidArgument(error) || ReasonOf(error) == ErrorReason::kQuotaExceeded;
  if (too_large && claim->numbers.size() > 1) {
    waiter.alone = true;
  } else if (!error.ok()) {
    return Conclude(waiter, error);
  }
  Wait(std::move(waiter));
}

void Consumers::RetryAbandoned(const Waiter& waiter, const std::shared_ptr<Claim>& claim) {
  ++retrying_;
  const CallPtr call = waiter.call;
  auto done = AfterMoves(claim->abandoned.size(), [this, waiter, claim](const absl::Status& error) {
    --retrying_;
    for (uint64_t number : claim->numbers) ready_.PutBack(number, /*may_be_free=*/true);
    error.ok() ? Wait(waiter) : Conclude(waiter, error);
  });
  for (const auto& [position, exhausted] : claim->abandoned)
    operations_.RetryAbandoned(call, position, exhausted, done);
}

OutcomeCallback Consumers::AfterMoves(size_t count, std::function<void(const absl::Status&)> done) {
  auto left = std::make_shared<std::pair<size_t, absl::Status>>(count, absl::OkStatus());
  return [self = shared_from_this(), left, done = std::move(done)](const Outcome& outcome) {
    auto& [moves, error] = *left;
    // A move is not the caller's own write, which has certainly not been applied.
    const bool unknown = RuleFor(outcome.status).outcome == WriteOutcome::kUnknown;
    error.Update(unknown ? BusyError(FromAbsl(outcome.status.message()), 50) : outcome.status);
    self->moved_ = true;
    if (--moves > 0) return;
    self->reads_end_ = true;
    done(error);
    self->Advance();
  };
}

void Consumers::PromoteDue() {
  if (promoting_ || counting_.empty() || next_due_ == ReadyItems::kAll) return;
  const uint64_t now = queue_->NowMicros();
  if (next_due_ > now) {
    if (due_timer_ != nullptr && timer_due_ == next_due_) return;
    timer_due_ = next_due_;
    // The wall clock may be set forward meanwhile.
    constexpr uint64_t kSleepMillisMax = 10'000;
    const milliseconds sleep(std::min((next_due_ - now + 999) / 1'000, kSleepMillisMax));
    due_timer_ = runner_.context().loop->After(sleep, [this] {
      due_timer_.reset();
      Advance();
    });
    return;
  }
  promoting_ = true;
  next_due_ = ReadyItems::kAll;
  const Turn turn = *counting_.begin();
  const CallPtr call = waiters_.at(turn).call;
  auto due = std::make_shared<std::vector<uint64_t>>();
  auto list = [this, due, now](Transaction& t) {
    constexpr uint64_t kPromotionsMax = 64;
    auto entries = ReadEntries(t, {.prefix = queue_->keys().delayed, .limit = kPromotionsMax + 1});
    if (!entries.ok()) return entries.status();
    for (const Entry& entry : *entries) {
      if (entry.number <= now && due->size() < kPromotionsMax) {
        due->push_back(entry.number);
      } else {
        next_due_ = std::min(next_due_, entry.number);
      }
    }
    return absl::OkStatus();
  };
  auto listed = [this, self = shared_from_this(), turn, call, due](const Outcome& outcome) {
    auto done = AfterMoves(due->size() + 1, [this, turn](const absl::Status& error) {
      promoting_ = false;
      if (error.ok()) return;
      next_due_ = 0;
      if (waiters_.contains(turn)) Conclude(Remove(turn), error);
    });
    for (uint64_t number : *due)
      operations_.Promote(call, recipes::NumberedKey(kDelayedMark, number), done);
    done(outcome);
  };
  runner_.Run(call->header().owner(), list, listed);
}

void Consumers::Refill(uint64_t first) {
  refilling_ = true;
  ready_.Open();
  if (first == 0) {
    ++passes_;
    moved_ = false;
  }
  auto read = [this, first](Transaction& t) {
    constexpr uint64_t kPageItems = 1'024;
    if (first == 0) {
      auto delayed = ReadEntries(t, {.prefix = queue_->keys().delayed, .limit = 1});
      if (!delayed.ok()) return delayed.status();
      if (!delayed->empty()) next_due_ = std::min(next_due_, delayed->front().number);
    }
    auto page = queue_->keys().ReadPage(t, first, kPageItems);
    if (!page.ok()) return page.status();
    for (const Entry& item : page->free) ready_.Add(item.number);
    if (page->next) ready_.Cut(*page->next);
    return absl::OkStatus();
  };
  runner_.Run(waiters_.begin()->second.call->header().owner(), read,
              [self = shared_from_this()](const Outcome& outcome) {
                self->refilling_ = false;
                if (!outcome.status.ok()) self->Fail(outcome.status);
                self->Advance();
              });
}

void Consumers::OnWatch(const absl::StatusOr<v1::WatchResponse>& response) {
  if (!response.ok()) return Fail(BusyError(FromAbsl(response.status().message()), 50));
  if (!std::exchange(watching_, true)) restarted_ = true;
  const QueueKeys& keys = queue_->keys();
  // The events of one timestamp are in key order, so the claim of an item precedes the item.
  for (const v1::WatchEvent& event : response->events()) {
    if (auto claimed = recipes::NumberIn(keys.claims, event.key())) {
      event.deleted() ? ready_.Add(*claimed) : ready_.Remove(*claimed);
    } else if (auto item = recipes::NumberIn(keys.items, event.key())) {
      event.deleted() ? ready_.Remove(*item) : ready_.Add(*item);
    } else if (auto due = recipes::NumberIn(keys.delayed, event.key()); due && !event.deleted()) {
      next_due_ = std::min(next_due_, *due);
    }
  }
  Advance();
}

}  // namespace kvd::served
