// Finds the expired keys that a rollback has brought back: their hints were consumed when the
// discarded history deleted or overwrote them. For a day after the next promotion, each leader
// scans the group once. Lives on the group's loop.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/group/handlers/expiry_handler.h"

namespace kvd::shard {

class OverdueSearch {
 public:
  OverdueSearch(ReplicaState* replica, ExpiryHandler* expiry)
      : replica_(*replica), expiry_(expiry) {}

  // Scans the next page, if there is one.
  void Run();

 private:
  struct Page {
    std::vector<std::pair<std::string, Timestamp>> overdue;  // keys with their expiry
    absl::StatusOr<std::optional<std::string>> next;
  };

  bool IsNeeded() const;
  void Take(const Page& page);

  ReplicaState& replica_;
  ExpiryHandler* const expiry_;
  bool scanning_ = false;
  // The position is valid for this term and this epoch of the role. Empty: the scan is complete.
  std::pair<Term, uint64_t> pass_;
  std::optional<std::string> next_;
};

}  // namespace kvd::shard
