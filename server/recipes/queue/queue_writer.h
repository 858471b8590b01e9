// The steps that add, move and remove the items of one queue within a transaction. Lives on the
// runner's loop, and must outlive the transactions that use it.
//
// Concurrent pushes would conflict if each wrote the counter. One of them therefore reserves a
// block of numbers, and the others only require that the counter still has the version that it
// wrote.
#pragma once

#include <string>
#include <string_view>

#include "server/recipes/base/runner.h"
#include "server/recipes/queue/queue_keys.h"

namespace kvd::served {

// Whether an item that has failed so many attempts belongs in the dead-letter queue.
inline bool IsExhausted(uint64_t attempts, const v1::RetryOptions& retry) {
  return retry.max_attempts() != 0 && attempts >= retry.max_attempts();
}

class QueueWriter {
 public:
  QueueWriter(Runner* runner, std::string name) : runner_(*runner), keys_(std::move(name)) {}

  // See Registry.
  bool idle() const { return true; }
  const QueueKeys& keys() const { return keys_; }
  // The Unix time in microseconds up to which delayed items are due.
  uint64_t NowMicros() const { return runner_.context().loop->WallMillis() * 1'000; }

  // The position of a new item. Without a delay, it is not issued again if the transaction commits.
  // FAILED_PRECONDITION if the name is that of a lock.
  absl::StatusOr<std::string> NextPosition(Transaction& t, uint64_t delay_ms);
  // The same for an item that another transaction will write.
  absl::StatusOr<std::string> ReservePosition(Transaction& t, uint64_t delay_ms);
  // Writes the keys of an item that has already had `attempts`.
  void PutAt(Transaction& t, const std::string& position, std::string_view value,
             uint64_t attempts) const;

  // Adds such an item, and returns its position.
  absl::StatusOr<std::string> Add(Transaction& t, std::string_view value, uint64_t attempts,
                                  uint64_t delay_ms);
  void Remove(Transaction& t, const std::string& position, const std::string& origin) const;
  // Moves an item to the end of the queue, after the delay.
  absl::Status Move(Transaction& t, const StoredItem& item, uint64_t delay_ms);

  // The identity of an operation that writes no key which all its attempts would share.
  Idempotence IdempotenceOf(const Call& call, Body recover) const;
  // Every commit with that identity must call it.
  void Witness(Transaction& t) const;

 private:
  // Writes the queue's mark if it is missing.
  absl::Status Mark(Transaction& t) const;
  absl::StatusOr<std::string> DelayedPosition(Transaction& t, uint64_t delay_ms);
  absl::StatusOr<uint64_t> NextNumber(Transaction& t);
  absl::StatusOr<uint64_t> ReserveBlock(Transaction& t);
  absl::StatusOr<uint64_t> InitialCount(Transaction& t) const;

  Runner& runner_;
  const QueueKeys keys_;
  // The unused numbers of the block, which are valid while the counter has this version.
  uint64_t next_ = 0;
  uint64_t end_ = 0;
  uint64_t counter_version_ = 0;
  uint64_t block_size_ = 1;
  uint64_t last_micros_ = 0;  // keeps the order of the delayed items of one millisecond
};

}  // namespace kvd::served
