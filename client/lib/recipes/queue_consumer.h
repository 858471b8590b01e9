// One wait for a work item.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/lib/recipes/taken_item.h"

namespace kvd::recipes {

class QueueConsumer {
 public:
  // Without `retries`, attempts are not counted and delayed items are ignored.
  QueueConsumer(Client* client, std::string_view queue, HoldOptions hold,
                std::optional<QueueOptions> retries)
      : client_(client),
        keys_(client, std::string(queue)),
        hold_(std::move(hold)),
        retries_(std::move(retries)) {}

  // Call it once.
  absl::StatusOr<std::unique_ptr<QueueItem>> Take();

 private:
  using MaybeClaim = absl::StatusOr<std::optional<Claim>>;

  absl::Status PromoteDue();
  MaybeClaim ClaimFirst();
  MaybeClaim ClaimUncounted(const Entry& item);
  MaybeClaim ClaimCounted(const Entry& item);

  Client* const client_;
  const QueueKeys keys_;
  const HoldOptions hold_;
  const std::optional<QueueOptions> retries_;
  std::unique_ptr<Lease> lease_;
  uint64_t read_at_ = 0;  // changes after this timestamp end the wait
  Clock::time_point next_due_ = Clock::time_point::max();
  bool changed_ = false;  // the queue has changed during the last search
};

}  // namespace kvd::recipes
