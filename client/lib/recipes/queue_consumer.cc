#include "client/lib/recipes/queue_consumer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/kv/transact_for.h"
#include "client/lib/recipes/taken_item.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::recipes {

absl::StatusOr<std::vector<std::unique_ptr<QueueItem>>> QueueConsumer::Take() {
  for (bool first_round = true; claim_version_ == 0; first_round = false) {
    if (lease_ == nullptr) {
      auto granted = client_->Grant({.ttl = hold_.ttl, .on_lost = hold_.on_lost});
      if (!granted.ok()) return granted.status();
      lease_ = *std::move(granted);
    }
    const Clock::time_point began = Clock::now();
    absl::Status status = Prepare(first_round);
    if (status.ok()) status = ClaimOrWait(began);
    if (absl::IsNotFound(status)) {
      // The lease has expired during the wait. It held no claim, so a new one serves as well.
      lease_.reset();
    } else if (!status.ok()) {
      return status;
    }
  }
  auto lease = std::make_shared<ClaimLease>(std::move(lease_), claim_version_);
  std::vector<std::unique_ptr<QueueItem>> items;
  items.reserve(claimed_.size());
  for (StoredItem& item : claimed_) {
    items.push_back(std::make_unique<TakenItem>(client_, keys_, retries_.value_or(QueueOptions()),
                                                std::move(item), lease,
                                                /*shares_lease=*/claimed_.size() > 1));
  }
  return items;
}

absl::Status QueueConsumer::Prepare(bool first_round) {
  if (first_round || !line_.key().empty()) {
    if (absl::Status read = line_.Read(); !read.ok()) return read;
  }
  if (line_.may_enter() && (!first_round || !line_.ahead().empty())) {
    if (absl::Status entered = line_.Enter(lease_->id(), count_); !entered.ok()) return entered;
    // Workers that arrive together would all move the same items. Lease IDs are random.
    if (lease_->id() % (line_.ahead().size() + 1) != 0) return absl::OkStatus();
  }
  return retries_ ? PromoteDue() : absl::OkStatus();
}

absl::Status QueueConsumer::PromoteDue() {
  constexpr uint64_t kLookahead = 8;
  auto delayed = ReadEntries(client_, {.prefix = keys_.delayed(),
                                       .limit = kLookahead + line_.WantedAhead() + count_,
                                       .keys_only = true});
  if (!delayed.ok()) return delayed.status();
  next_due_ = Clock::time_point::max();
  bool promoted = false;
  for (const Entry& entry : delayed->rows) {
    if (uint64_t now = WallMicros(); entry.number > now) {
      next_due_ = EndOf(std::chrono::milliseconds((entry.number - now) / 1'000 + 1));
      break;
    }
    absl::Status moved = client_->Transact(
        [&](Transaction& t) { return keys_.Promote(t, keys_.PositionOf(entry)); });
    if (!moved.ok()) return moved;
    promoted = true;
  }
  return promoted && !line_.ahead().empty() ? line_.Read() : absl::OkStatus();
}

absl::Status QueueConsumer::ClaimOrWait(Clock::time_point round_began) {
  uint64_t ahead = line_.WantedAhead();
  auto free = keys_.ReadFree(ahead + count_, ahead == 0 ? 0 : line_.timestamp());
  if (!free.ok()) return free.status();
  if (!free->rows.empty()) {
    absl::Status evicted = line_.EvictStalled(free->rows.front(), Clock::now() - round_began);
    if (!evicted.ok()) return evicted;
    ahead = line_.WantedAhead();
  }
  std::vector<std::string> positions;
  for (size_t i = ahead; i < free->rows.size() && positions.size() < count_; ++i)
    positions.push_back(keys_.PositionOf(free->rows[i]));
  if (!positions.empty()) return Claim(std::move(positions));
  if (Clock::now() >= until_) {
    if (ahead == 0)
      return absl::DeadlineExceededError(
          absl::StrCat("queue ", Printable(keys_.name()), " has no unclaimed work"));
    line_.Ignore();
  } else if (!line_.may_enter()) {
    Wait(line_.key().empty() ? free->timestamp : line_.timestamp());
  }
  return absl::OkStatus();
}

void QueueConsumer::Wait(uint64_t after) {
  if (!line_.ahead().empty()) {
    uint64_t watched = line_.Watched().number;
    // Reading again only detects stalled waiters, and those further ahead do that first.
    constexpr ptrdiff_t kSlowdownMax = 15;
    auto interval = kReadAgainAfter * std::min(std::ssize(line_.ahead()), kSlowdownMax);
    return AwaitChange(client_, {{.prefix = keys_.waiters(), .first = watched, .last = watched}},
                       after, until_, interval);
  }
  std::vector<EntryQuery> watched = {{.prefix = keys_.claims()}, {.prefix = keys_.items()}};
  if (retries_) watched.push_back({.prefix = keys_.delayed()});
  AwaitChange(client_, watched, after, std::min(until_, next_due_));
}

absl::Status QueueConsumer::Claim(std::vector<std::string> positions) {
  auto abandoned =
      client::TransactFor(client_, [&](Transaction& t) { return ClaimIn(t, positions); });
  if (!abandoned.ok()) {
    bool too_large = absl::IsInvalidArgument(abandoned.status()) ||
                     absl::IsResourceExhausted(abandoned.status());
    if (!too_large || positions.size() == 1) return abandoned.status();
    positions.resize(positions.size() / 2);
    return Claim(std::move(positions));
  }
  for (const StoredItem& item : *abandoned) {
    if (absl::Status retried = RetryAbandoned(item); !retried.ok()) return retried;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<StoredItem>> QueueConsumer::ClaimIn(
    Transaction& t, const std::vector<std::string>& positions) {
  auto items = keys_.Read(t, positions);
  if (!items.ok()) return items.status();
  std::erase_if(*items, [](const StoredItem& item) { return item.claimed; });
  std::vector<StoredItem> abandoned;
  for (const StoredItem& item : *items) {
    if (retries_ && item.abandoned) abandoned.push_back(item);
  }
  if (items->empty() || !abandoned.empty()) return abandoned;
  items->resize(FirstBatch(*items));
  claimed_ = *std::move(items);
  absl::Status status = t.OnCommit([this](uint64_t version) { claim_version_ = version; });
  for (StoredItem& item : claimed_) {
    if (retries_)
      t.Put(keys_.attempts() + item.position, std::to_string(++item.attempts) + kTakenMark);
    status.Update(t.PutWithLease(keys_.claims() + item.position, hold_.owner, lease_->id()));
  }
  if (!line_.key().empty()) t.Delete(line_.key());
  if (!status.ok()) return status;
  return abandoned;
}

size_t QueueConsumer::FirstBatch(const std::vector<StoredItem>& items) const {
  // A last retry is taken alone: another item's crash must not make it a dead letter.
  auto last_retry = std::ranges::find_if(items, [&](const StoredItem& item) {
    return retries_ && item.attempts > 0 && IsExhausted(item.attempts + 1, *retries_);
  });
  return std::max<size_t>(1, last_retry - items.begin());
}

absl::Status QueueConsumer::RetryAbandoned(const StoredItem& item) {
  absl::Status status = RequeueIfAbandoned(item.position, *retries_);
  bool refused = absl::IsPermissionDenied(status) || absl::IsResourceExhausted(status);
  if (!refused || !IsExhausted(item.attempts, *retries_)) return status;
  // At the head of the queue, the item would block all others.
  constexpr std::chrono::seconds kPostponed(60);
  absl::Status postponed =
      RequeueIfAbandoned(item.position, {.max_attempts = 0, .retry_delay = kPostponed});
  if (!postponed.ok()) return postponed;
  return WithPrefix(status, "the dead-letter queue ", Printable(retries_->dead_letter),
                    " has refused an item, which is retried in ", kPostponed.count(), " s: ");
}

absl::Status QueueConsumer::RequeueIfAbandoned(const std::string& position,
                                               const QueueOptions& options) {
  return client_->Transact([&](Transaction& t) {
    auto items = keys_.Read(t, {position});
    if (!items.ok() || items->empty() || !items->front().abandoned) return items.status();
    return keys_.Requeue(t, items->front(), options);
  });
}

}  // namespace kvd::recipes
