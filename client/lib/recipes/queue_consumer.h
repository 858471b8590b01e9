// One wait for work items. docs/internals/queues.md describes its steps.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/lib/recipes/queue_keys.h"
#include "client/lib/recipes/queue_line.h"

namespace kvd::recipes {

class QueueConsumer {
 public:
  // Without `retries`, attempts are not counted and delayed items are ignored.
  QueueConsumer(Client* client, std::string_view queue, uint64_t count, HoldOptions hold,
                std::optional<QueueOptions> retries)
      : client_(client),
        keys_(client, std::string(queue)),
        count_(count),
        hold_(std::move(hold)),
        retries_(std::move(retries)),
        until_(EndOf(hold_.wait)),
        line_(client, keys_.waiters()) {}

  // Returns 1 to `count` items. Call it once.
  absl::StatusOr<std::vector<std::unique_ptr<QueueItem>>> Take();

 private:
  // Reads or enters the line, and moves due items.
  absl::Status Prepare(bool first_round);
  absl::Status PromoteDue();
  absl::Status ClaimOrWait(Clock::time_point round_began);
  void Wait(uint64_t after);
  absl::Status Claim(std::vector<std::string> positions);
  // Returns the abandoned items; if there are any, it claims nothing.
  absl::StatusOr<std::vector<StoredItem>> ClaimIn(Transaction& t,
                                                  const std::vector<std::string>& positions);
  // The number of these free items that may be taken together.
  size_t FirstBatch(const std::vector<StoredItem>& items) const;
  absl::Status RetryAbandoned(const StoredItem& item);
  absl::Status RequeueIfAbandoned(const std::string& position, const QueueOptions& options);

  Client* const client_;
  const QueueKeys keys_;
  const uint64_t count_;
  const HoldOptions hold_;
  const std::optional<QueueOptions> retries_;
  const Clock::time_point until_;
  QueueLine line_;
  std::unique_ptr<Lease> lease_;
  Clock::time_point next_due_ = Clock::time_point::max();
  std::vector<StoredItem> claimed_;
  uint64_t claim_version_ = 0;  // 0 until the claim has committed
};

}  // namespace kvd::recipes
