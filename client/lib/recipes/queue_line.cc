#include "client/lib/recipes/queue_line.h"

#include <algorithm>
#include <atomic>

#include "absl/strings/numbers.h"
#include "client/lib/recipes/queue_counter.h"
#include "kvd/queue.h"
#include "proto/types/timestamp.h"

namespace kvd::recipes {

uint64_t NextWaiterNumber() {
  static std::atomic<uint64_t> last = 0;
  const uint64_t now = WallMicros();
  uint64_t previous = last.load();
  while (!last.compare_exchange_weak(previous, std::max(now, previous + 1))) {
  }
  return std::max(now, previous + 1);
}

uint64_t QueueLine::WantedAhead() const {
  uint64_t sum = 0;
  for (const Entry& waiter : ahead_) {
    uint64_t count = 0;
    bool valid =
        absl::SimpleAtoi(waiter.value.bytes, &count) && count >= 1 && count <= WorkQueue::kBatchMax;
    sum += valid ? count : 1;
  }
  return sum;
}

const Entry& QueueLine::Watched() const {
  // If all watched their neighbours, a burst of items would wake one worker at a time.
  constexpr size_t kStride = 16;
  return ahead_[ahead_.size() - (ahead_.size() >= kStride ? kStride : 1)];
}

absl::Status QueueLine::Read() {
  if (ignored_) return absl::OkStatus();
  auto waiters = ReadEntries(client_, {.prefix = prefix_});
  if (absl::IsPermissionDenied(waiters.status())) {
    Ignore();
    return absl::OkStatus();
  }
  if (!waiters.ok()) return waiters.status();
  if (std::exchange(timestamp_, waiters->timestamp) != waiters->timestamp)
    timestamp_read_at_ = Clock::now();
  ahead_ = std::move(waiters->rows);
  std::ranges::sort(ahead_, {}, [](const Entry& waiter) {
    return std::pair(waiter.value.version, waiter.number);
  });
  auto own = std::ranges::find(ahead_, key_, &Entry::key);
  if (own == ahead_.end()) key_.clear();
  ahead_.erase(own, ahead_.end());
  return absl::OkStatus();
}

absl::Status QueueLine::Enter(uint64_t lease, uint64_t count) {
  // Rising keys keep the deleted waiters in one range, which the store's scans skip.
  std::string key = NumberedKey(prefix_, NextWaiterNumber());
  absl::Status put = client_->PutWithLease(key, std::to_string(count), lease).status();
  if (absl::IsResourceExhausted(put) || absl::IsPermissionDenied(put)) {
    Ignore();
    return absl::OkStatus();
  }
  if (IsOutcomeUnknown(put))
    return absl::DeadlineExceededError("no work item was taken: " + std::string(put.message()));
  if (!put.ok()) return put;
  key_ = std::move(key);
  return Read();
}

void QueueLine::Ignore() {
  ignored_ = true;
  ahead_.clear();
}

absl::Status QueueLine::EvictStalled(const Entry& first_free, Clock::duration round) {
  const auto stalled_ms = static_cast<uint64_t>(1'000 + 10 * round / std::chrono::milliseconds(1));
  constexpr size_t kEvictedMax = 1'000;
  // The clock of an idle group stands still.
  uint64_t now =
      MillisOf(Timestamp(timestamp_)) +
      static_cast<uint64_t>((Clock::now() - timestamp_read_at_) / std::chrono::milliseconds(1));
  std::vector<Operation> evictions;
  for (const Entry& waiter : ahead_) {
    uint64_t since = MillisOf(Timestamp(std::max(waiter.value.version, first_free.value.version)));
    if (since + stalled_ms >= now || evictions.size() == kEvictedMax) break;
    evictions.push_back(Operation::Delete(waiter.key));
  }
  ahead_.erase(ahead_.begin(), ahead_.begin() + std::ssize(evictions));
  return evictions.empty() ? absl::OkStatus() : client_->Batch(evictions).status();
}

}  // namespace kvd::recipes
