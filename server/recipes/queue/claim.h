// The transaction that claims some items of a queue for one call of Take.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/recipes/queue/queue_writer.h"

namespace kvd::served {

// The items that were tried, and what the last run of the transaction has found.
struct Claim {
  struct Abandoned {
    std::string position;
    bool exhausted = false;
  };

  std::vector<uint64_t> numbers;
  std::vector<uint64_t> left;        // they may still be free after the commit
  std::vector<Abandoned> abandoned;  // if there are any, nothing is claimed
  bool committed = false;
};

// Claims the free ones among the items, and fills in the call's response.
absl::Status ClaimItems(Transaction& t, const QueueWriter& queue, Call* call, Claim* claim);
// The identity of a call of Take. Its recovery fills in the response of the earlier attempt.
Idempotence IdempotenceOfTake(const std::shared_ptr<QueueWriter>& queue, const CallPtr& call);

}  // namespace kvd::served
