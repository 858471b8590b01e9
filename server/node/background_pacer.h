// Applies the store's BackgroundBudget to the work in progress. Lives on the store's loop.
#pragma once

#include "server/node/background_budget.h"
#include "server/node/node_context.h"

namespace kvd::backup {
class Agent;
}  // namespace kvd::backup

namespace kvd::node {

class BackgroundPacer {
 public:
  explicit BackgroundPacer(const NodeContext& node) : node_(node) {}

  // Divides the budget again. `backups` is null if this store does not run backup tasks.
  void Pace(Importer* importer, backup::Agent* backups);
  const BackgroundBudget& budget() const { return budget_; }
  bool serves_requests() const { return serves_requests_; }

 private:
  bool ServesRequests();

  const NodeContext& node_;
  BackgroundBudget budget_;
  bool serves_requests_ = false;
  MonotonicTime next_request_count_ = kLongAgo;
};

}  // namespace kvd::node
