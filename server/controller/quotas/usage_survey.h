// Asks the groups of some quotas for their present usage, and for the effect of a bulk change.
// Lives on the store's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/quotas/usage_messages.h"
#include "server/cluster/routing/group_caller.h"
#include "server/group/usage/effect_scan.h"

namespace kvd::node {

class UsageSurvey {
 public:
  struct Query {
    // A group without staged rows that does not respond keeps its usage from this table.
    internal::v1::QuotaTable table;
    std::multimap<GroupId, uint64_t> tokens = {};  // of the change's parts
    bool exact = false;
  };
  struct Result {
    internal::v1::QuotaTable table;
    shard::ChangeEffects effects = {};
  };
  // NOT_FOUND if a group has lost its staged rows.
  using Done = std::function<void(const absl::StatusOr<Result>&)>;

  // Calls `done` once, later, unless it is destroyed first. `done` may destroy it.
  UsageSurvey(Loop* loop, GroupCaller* caller, Query query, Done done);

 private:
  struct Call {
    internal::v1::UsageRequest request;
    std::vector<internal::v1::GroupUsage*> usages;  // in the result, for each prefix
    uint32_t retries = 0;
    std::unique_ptr<Timer> timer;
  };

  void Ask(GroupId group);
  void OnResponse(GroupId group, const absl::StatusOr<wire::StoreResponse>& response);
  void Finish(const absl::StatusOr<Result>& result);

  Loop* const loop_;
  GroupCaller* const caller_;
  Done done_;
  Result result_;
  std::map<GroupId, Call> calls_;  // unfinished
  Lifetime lifetime_;
};

}  // namespace kvd::node
