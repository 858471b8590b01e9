// Decides which data a request to follow would delete, and whether its flags allow that. Lives on
// the store's loop.
#pragma once

#include <functional>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/standby/role_driver.h"

namespace kvd::node {

struct FollowPlan {
  StandbyRecord::Intent intent;
  uint64_t epoch = 0;     // of the role that the plan is for
  bool same = false;      // the cluster follows that primary already
  bool discards = false;  // it has data that the primary lacks, or may get some before the fence
  absl::Status refusal;
};

class FollowPlanner {
 public:
  using Request = v1::ChangeStandbyRequest::Follow;
  using Done = std::function<void(absl::StatusOr<FollowPlan>)>;

  // Both outlive it.
  FollowPlanner(const StandbyContext* context, const RoleHooks* hooks)
      : context_(*context), hooks_(*hooks) {}

  // Calls back once, even if this object is destroyed meanwhile.
  void Plan(const Request& request, const Done& done);

 private:
  struct Planning {
    Request request;
    Done done;
    FollowPlan plan;
    int address = 0;                        // the one of the request that is asked
    uint64_t common = 0;                    // as the primary has told it
    absl::Status error = absl::OkStatus();  // of the first busy address, or else of the last one
  };

  // Asks the primary's addresses in turn.
  void Probe(Planning planning);
  void OnProbed(Planning planning, const internal::v1::StandbyOffer& offer);
  // The cluster has data that the primary lacks.
  void CheckPrimary(Planning planning);
  // Empty unless the roles of the clusters show that the primary is the older one.
  std::string WhyPrimaryIsOlder(uint64_t nonce) const;
  // `older`: the reason why the primary is older than this cluster; empty if it is not.
  void Finish(Planning planning, const std::string& older) const;
  void Ask(const Planning& planning, internal::v1::OfferRequest probe, OfferDone then);

  const StandbyContext& context_;
  const RoleHooks& hooks_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
