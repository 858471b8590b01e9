#include "server/admission/working_memory.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"

namespace kvd::admission {

void WorkingMemory::Reservation::Set(size_t bytes, bool overdraft) {
  if (pool_.overdraft_ == this) {
    pool_.overdraft_ = nullptr;
  } else {
    KVD_CHECK(account_.bytes >= bytes_ && pool_.bytes_ >= account_.bytes);
    account_.bytes -= bytes_;
    pool_.bytes_ -= bytes_;
  }
  bytes_ = bytes == kUnknownSize ? 0 : bytes;
  if (overdraft) {
    KVD_CHECK(pool_.overdraft_ == nullptr);
    pool_.overdraft_ = this;
  } else {
    account_.bytes += bytes_;
    pool_.bytes_ += bytes_;
  }
}

bool WorkingMemory::Reservation::TryGrow(size_t bytes) {
  if (bytes <= bytes_) return true;
  bool had_overdraft = pool_.overdraft_ == this;
  bool overdraft = had_overdraft || !pool_.Fits(*this, bytes);
  if (overdraft && !had_overdraft && pool_.overdraft_ != nullptr) return false;
  Set(bytes, overdraft);
  return true;
}

void WorkingMemory::Reservation::Await(size_t bytes, Task granted) {
  KVD_CHECK(granted_ == nullptr);
  Release();
  auto& queue = bytes == kUnknownSize ? account_.waiting_for_overdraft : account_.waiting;
  if (queue.empty() && TryGrow(bytes)) return granted();
  // A waiter holds nothing, and the end of the overdraft wakes it, so no deadlock is possible.
  KVD_CHECK(!held() && pool_.overdraft_ != nullptr);
  wanted_ = bytes;
  granted_ = std::move(granted);
  if (queue.empty()) pool_.queues_.push_back(&queue);
  queue.push_back(this);
}

void WorkingMemory::Reservation::Settle(size_t bytes, MonotonicTime now) {
  Set(bytes, pool_.overdraft_ == this);
  settled_at_ = now;
  pool_.GrantWaiting();
}

void WorkingMemory::Reservation::Return() {
  Set(0, /*overdraft=*/false);
  settled_at_ = kLongAgo;
  pool_.GrantWaiting();
}

bool WorkingMemory::Fits(const Reservation& reservation, size_t bytes) const {
  if (open_) return true;
  size_t of_others = std::min(bytes_max_, bytes_ - reservation.account_.bytes);
  size_t share = (bytes_max_ - of_others) / 2;
  size_t own = reservation.account_.bytes - (overdraft_ == &reservation ? 0 : reservation.bytes_);
  return bytes <= share && own <= share - bytes;
}

void WorkingMemory::GrantWaiting() {
  // A reservation that can still grow keeps the overdraft, so that it does not have to restart.
  if (overdraft_ != nullptr && overdraft_->settled_at_ != kLongAgo &&
      Fits(*overdraft_, overdraft_->bytes_))
    overdraft_->Set(overdraft_->bytes_, /*overdraft=*/false);
  for (auto queue = queues_.begin(); queue != queues_.end();) {
    Reservation* first = (*queue)->front();
    KVD_CHECK(first->granted_ != nullptr);
    if (!first->TryGrow(first->wanted_)) {
      ++queue;
      continue;
    }
    (*queue)->pop_front();
    if (!(*queue)->empty()) queues_.push_back(*queue);
    queue = queues_.erase(queue);
    std::exchange(first->granted_, nullptr)();
  }
  KVD_CHECK(queues_.empty() || overdraft_ != nullptr);
}

size_t WorkingMemory::BytesOf(const Account& account) const {
  bool overdrawn = overdraft_ != nullptr && &overdraft_->account_ == &account;
  return account.bytes + (overdrawn ? overdraft_->bytes_ : 0);
}

const std::string* WorkingMemory::StalledClient(MonotonicTime now) const {
  constexpr Duration kGrace = std::chrono::seconds(5);
  constexpr Duration kTimePerByte = std::chrono::microseconds(1);
  if (queues_.empty() || overdraft_->settled_at_ == kLongAgo) return nullptr;
  // The response may be sent after all others of its owner.
  Duration allowed = kGrace + kTimePerByte * static_cast<int64_t>(BytesOf(overdraft_->account_));
  constexpr Duration kAllowedMax = std::chrono::seconds(30);
  return now > overdraft_->settled_at_ + std::min(allowed, kAllowedMax) ? &overdraft_->client_
                                                                        : nullptr;
}

void WorkingMemory::Open() {
  open_ = true;
  GrantWaiting();
}

}  // namespace kvd::admission
