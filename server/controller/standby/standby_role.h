// The controller leader's part in replication between clusters: handles the requests of operators
// and of standbys. Lives on the store's loop.
#pragma once

#include <optional>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/role/leader_role.h"
#include "server/controller/standby/follow_planner.h"
#include "server/controller/standby/role_driver.h"

namespace kvd::node {

class StandbyRole : public LeaderRole {
 public:
  // The pointers outlive it. `group` is the controller's. The role sets the logs of `context`.
  StandbyRole(StandbyContext context, RoleHooks hooks, shard::DataGroup* group,
              const StandbyMachine* machine, const InheritedMachine* inherited);
  ~StandbyRole() override;

  // Several times a second.
  void Tick() override;
  bool leads() const { return group_->ready() && driver_.has_value(); }
  // Whether the group has the cluster's role, without which it must not receive a shard.
  bool HasAssigned(GroupId group) const;

  // The functions below require that the group is ready.

  // A change, an offer, or a request for the status.
  void Handle(const internal::v1::StandbyRequest& request, const StoreDone& done);
  v1::StandbyStatus Describe() const;
  // Refuses a request to the controller that needs a primary.
  absl::Status CheckAllowed(const wire::StoreRequest& request) const;
  // Adds the role, and the primary's time.
  void FillReport(wire::ReportResponse* report) const;
  const StandbyRecord& record() const { return log_.record(); }

 private:
  using Done = MachineLog::Done;

  // Makes the driver agree with the term.
  void UpdateDriver();
  void Change(const v1::ChangeStandbyRequest& request, const Done& done);
  void Follow(const v1::ChangeStandbyRequest::Follow& request, const Done& done);
  void DescribePlan(const v1::ChangeStandbyRequest::Follow& request, const StoreDone& done);
  void Offer(const internal::v1::OfferRequest& request, const StoreDone& done);
  // OK if the cluster has no key, or none that has changed after the timestamp.
  void CheckNothingNewer(Timestamp after, const Done& done);
  absl::Status Forget(uint64_t cluster_id, StandbyRecord* record);
  absl::Status RecordPromotion(const v1::ChangeStandbyRequest::Promote& request,
                               StandbyRecord* record) const;

  StandbyContext context_;
  const RoleHooks hooks_;
  shard::DataGroup* const group_;
  FollowPlanner planner_{&context_, &hooks_};
  Term term_;  // of the driver
  std::optional<RoleDriver> driver_;
  Lifetime lifetime_;
  // Last: their destructors call back, with errors.
  InheritedLog inherited_;
  StandbyLog log_;
  MachineLog reads_;
};

}  // namespace kvd::node
