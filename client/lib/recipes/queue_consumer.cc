#include "client/lib/recipes/queue_consumer.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::recipes {

absl::StatusOr<std::unique_ptr<QueueItem>> QueueConsumer::Take() {
  const Clock::time_point until = EndOf(hold_.wait);
  while (true) {
    if (lease_ == nullptr) {
      auto granted = client_->Grant({.ttl = hold_.ttl, .on_lost = hold_.on_lost});
      if (!granted.ok()) return granted.status();
      lease_ = *std::move(granted);
    }
    MaybeClaim claim = ClaimFirst();
    // The lease has expired during the wait. It held no claim, so a new one serves as well.
    if (absl::IsNotFound(claim.status())) {
      lease_.reset();
      continue;
    }
    if (!claim.ok()) return claim.status();
    if (claim->has_value()) {
      return std::make_unique<TakenItem>(client_, keys_, retries_.value_or(QueueOptions()),
                                         **std::move(claim), std::move(lease_));
    }
    if (std::exchange(changed_, false)) continue;
    if (Clock::now() >= until)
      return absl::DeadlineExceededError(
          absl::StrCat("queue ", Printable(keys_.name()), " has no unclaimed work"));
    std::vector<EntryQuery> watched = {{.prefix = keys_.claims()}, {.prefix = keys_.items()}};
    if (retries_) watched.push_back({.prefix = keys_.delayed()});
    AwaitChange(client_, watched, read_at_, std::min(until, next_due_));
  }
}

absl::Status QueueConsumer::PromoteDue() {
  constexpr uint64_t kPromotedMax = 8;  // in one search
  auto delayed =
      ReadEntries(client_, {.prefix = keys_.delayed(), .limit = kPromotedMax, .keys_only = true});
  if (!delayed.ok()) return delayed.status();
  next_due_ = Clock::time_point::max();
  for (const Entry& entry : delayed->rows) {
    if (uint64_t now = WallMicros(); entry.number > now) {
      next_due_ = EndOf(std::chrono::milliseconds((entry.number - now) / 1'000 + 1));
      break;
    }
    absl::Status moved =
        client_->Transact([&](Transaction& t) { return keys_.Promote(t, entry.key); });
    if (!moved.ok()) return moved;
  }
  return absl::OkStatus();
}

QueueConsumer::MaybeClaim QueueConsumer::ClaimFirst() {
  constexpr uint64_t kMoreThanTaken = 8;
  auto taken = ReadEntries(client_, {.prefix = keys_.claims(), .keys_only = true});
  if (!taken.ok()) return taken.status();
  read_at_ = taken->timestamp;
  if (absl::Status due = retries_ ? PromoteDue() : absl::OkStatus(); !due.ok()) return due;
  auto items =
      ReadEntries(client_, {.prefix = keys_.items(), .limit = taken->rows.size() + kMoreThanTaken});
  if (!items.ok()) return items.status();
  for (const Entry& item : items->rows) {
    if (std::ranges::binary_search(taken->rows, item.number, {}, &Entry::number)) continue;
    MaybeClaim claim = retries_ ? ClaimCounted(item) : ClaimUncounted(item);
    if (!claim.ok() || claim->has_value()) return claim;
    changed_ = true;
  }
  return std::nullopt;
}

QueueConsumer::MaybeClaim QueueConsumer::ClaimUncounted(const Entry& item) {
  std::string claim = keys_.Claim(item.number);
  // After a restore the same key may have another item.
  auto put = client_->PutWithLease(
      claim, hold_.owner, lease_->id(),
      {.conditions = {Condition::Absent(claim),
                      Condition::VersionEquals(item.key, item.value.version)}});
  if (!put.ok()) return put.status();
  return put->applied ? std::optional(Claim{item, put->version, 0}) : std::nullopt;
}

QueueConsumer::MaybeClaim QueueConsumer::ClaimCounted(const Entry& item) {
  std::optional<Claim> claim;
  absl::Status status = client_->Transact([&](Transaction& t) {
    auto read = t.MultiGet({keys_.Claim(item.number), item.key, keys_.Attempts(item.number)});
    if (!read.ok() || (*read)[0].has_value() || (*read)[1] != item.value.bytes)
      return read.status();
    std::string count = (*read)[2].value_or("0");
    uint64_t attempts = std::strtoull(count.c_str(), nullptr, 10);
    // It was taken and has no claim: that attempt has failed.
    if (count.ends_with(kTakenMark)) return keys_.Requeue(t, item, attempts, *retries_);
    t.Put(keys_.Attempts(item.number), std::to_string(attempts + 1) + kTakenMark);
    absl::Status put = t.PutWithLease(keys_.Claim(item.number), hold_.owner, lease_->id());
    put.Update(t.OnCommit([&, attempts](uint64_t version) {
      claim = {item, version, attempts + 1};
    }));
    return put;
  });
  if (!status.ok()) return status;
  return claim;
}

}  // namespace kvd::recipes
