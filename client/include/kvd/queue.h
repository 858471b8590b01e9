// A work queue with attempt counts, delays and a dead-letter queue.
//
//   kvd::WorkQueue mail(client.get(), "mail");
//   auto item = mail.Take();
//   if (!item.ok()) return item.status();
//   return Send((*item)->value()) ? (*item)->Done() : (*item)->Retry(std::chrono::minutes(1));
//
// It uses the keys of PushWork and TakeWork (kvd/recipes.h), but only WorkQueue::Take counts
// attempts and delivers delayed items. Delays are measured on the stores' clocks.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kvd/recipes.h"

namespace kvd {

struct QueueOptions {
  // After this many failed attempts, an item moves to the dead-letter queue. 0: no limit.
  uint64_t max_attempts = 5;
  // The delay of an item that was released, or whose worker has died.
  std::chrono::milliseconds retry_delay{0};
  // The name of the dead-letter queue. Empty: the queue's name, followed by "/dead".
  std::string dead_letter;
};

// A taken item. Unless it is done or returned, its attempt counts as failed.
class QueueItem : public Work {
 public:
  // 1 at the first delivery.
  virtual uint64_t attempt() const = 0;
  // Removes the item when the transaction commits. It commits only while the item is held, and
  // has not been deleted, moved or replaced.
  virtual absl::Status DoneIn(Transaction& transaction) = 0;
  // Moves the item to the end of the queue after `delay`, or to the dead-letter queue.
  // FAILED_PRECONDITION if the item is no longer held.
  virtual absl::Status Retry(std::chrono::milliseconds delay) = 0;
  // See WorkQueue::PushWithId.
  virtual std::string id() const { return ""; }
  // Makes the item ready again at its position, and does not count the attempt.
  // FAILED_PRECONDITION if the item is no longer held.
  virtual absl::Status Return() { return absl::UnimplementedError("this item cannot be returned"); }
};

struct QueueLength {
  uint64_t ready = 0;  // includes delayed items that are due
  uint64_t taken = 0;
  uint64_t delayed = 0;
};

struct QueuedItem {
  std::string id;
  std::string value;
};

// Thread-safe. Must not outlive the client.
class WorkQueue {
 public:
  // The most items of TakeBatch and Peek.
  static constexpr uint64_t kBatchMax = 256;

  WorkQueue(Client* client, std::string_view name, QueueOptions options = {});

  absl::Status Push(std::string_view value, std::chrono::milliseconds delay = {}) const;
  // Adds the item when the transaction commits.
  absl::Status PushIn(Transaction& transaction, std::string_view value,
                      std::chrono::milliseconds delay = {}) const;
  // Waits for the oldest item; DEADLINE_EXCEEDED after HoldOptions::wait.
  absl::StatusOr<std::unique_ptr<QueueItem>> Take(const HoldOptions& options = {}) const;
  // As Take, for 1 to `count` items: it waits only for the first. Each is done, retried or released
  // separately, but they share a lease and are lost together.
  absl::StatusOr<std::vector<std::unique_ptr<QueueItem>>> TakeBatch(
      uint64_t count, const HoldOptions& options = {}) const;

  // As Push and PushIn, and return the item's ID. The item keeps it when it becomes due or is
  // retried, unless a client up to 0.3.0 moves it.
  absl::StatusOr<std::string> PushWithId(std::string_view value,
                                         std::chrono::milliseconds delay = {}) const;
  absl::StatusOr<std::string> PushWithIdIn(Transaction& transaction, std::string_view value,
                                           std::chrono::milliseconds delay = {}) const;
  // Removes a ready or delayed item. Returns false if it is taken or no longer in the queue.
  absl::StatusOr<bool> Cancel(std::string_view id) const;
  // Counts the items at one timestamp.
  absl::StatusOr<QueueLength> Length() const;
  // Up to `count` of the first ready items, without taking them.
  absl::StatusOr<std::vector<QueuedItem>> Peek(uint64_t count = 1) const;

 private:
  Client* client_;
  std::string name_;
  QueueOptions options_;
};

}  // namespace kvd
