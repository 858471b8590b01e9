// The keys of one queue, and the transactional steps that move an item between them. See
// docs/internals/queues.md for the terms.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "client/lib/recipes/entries.h"
#include "client/lib/recipes/queue_counter.h"
#include "kvd/queue.h"

namespace kvd::recipes {

// Ends the attempt count of an item that has been taken.
inline constexpr char kTakenMark = '!';

struct StoredItem {
  std::string position;
  std::string origin;
  std::string value;
  uint64_t attempts = 0;
  bool claimed = false;
  bool abandoned = false;
};

std::string ItemId(std::string_view origin, std::string_view value);
// INVALID_ARGUMENT unless it is 1 to WorkQueue::kBatchMax.
absl::Status CheckItemCount(uint64_t count);

// Whether an item that has failed so many attempts belongs in the dead-letter queue.
inline bool IsExhausted(uint64_t attempts, const QueueOptions& options) {
  return options.max_attempts != 0 && attempts >= options.max_attempts;
}

class QueueKeys {
 public:
  QueueKeys(Client* client, std::string name) : client_(client), name_(std::move(name)) {}

  const std::string& name() const { return name_; }
  std::string items() const { return name_ + '/'; }
  std::string claims() const { return name_ + '!'; }
  std::string delayed() const { return name_ + "/@"; }
  std::string attempts() const { return name_ + "!#"; }
  std::string waiters() const { return name_ + "!?"; }
  std::string PositionOf(const Entry& item) const { return item.key.substr(items().size()); }
  // All keys that belong to the item.
  std::vector<std::string> KeysOf(const StoredItem& item) const;

  // The keys of the first `count` items without a claim, at a timestamp (0: now). The result has
  // the timestamp of the first read.
  absl::StatusOr<Entries> ReadFree(uint64_t count, uint64_t timestamp) const;
  // The items that exist at these positions.
  absl::StatusOr<std::vector<StoredItem>> Read(Transaction& t,
                                               const std::vector<std::string>& positions) const;

  // Adds an item that has already had `attempts`, and returns its position.
  absl::StatusOr<std::string> Add(Transaction& t, std::string_view value, uint64_t attempts,
                                  std::chrono::milliseconds delay) const;
  void Remove(Transaction& t, const StoredItem& item) const;
  // Moves an item whose attempt has failed to the end, or to the dead-letter queue.
  absl::Status Requeue(Transaction& t, const StoredItem& item, const QueueOptions& options) const;
  // Moves a delayed item into the queue, unless another client has done so.
  absl::Status Promote(Transaction& t, const std::string& position) const;
  // See WorkQueue::Cancel.
  absl::StatusOr<bool> Cancel(Transaction& t, std::string_view id) const;

 private:
  std::string origins() const { return name_ + "!="; }
  std::string positions() const { return name_ + "!>"; }
  absl::Status Move(Transaction& t, const StoredItem& item, std::chrono::milliseconds delay) const;

  Client* client_;
  std::string name_;
};

}  // namespace kvd::recipes
