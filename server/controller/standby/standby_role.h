// The controller leader's part in replication between clusters: handles the requests of operators
// and of standbys. Lives on the store's loop.
#pragma once

#include <optional>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/role/leader_role.h"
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
  // Whether the group has the cluster's role, without which it must not receive a shard.
  bool HasAssigned(GroupId group) const;

  // The functions below require that the group is ready.

  // A change, an offer, or a request for the status.
  void Handle(const internal::v1::StandbyRequest& request, const StoreDone& done);
  v1::StandbyStatus Describe() const;
  // Refuses a request to the controller that needs a primary.
  absl::Status CheckAllowed(const wire::StoreRequest& request) const;
  const StandbyRecord& record() const { return log_.record(); }

 private:
  using Done = MachineLog::Done;

  // Makes the driver agree with the term.
  void UpdateDriver();
  void Change(const v1::ChangeStandbyRequest& request, const Done& done);
  // Asks the primary's addresses in turn, from `address` on. `epoch` is the role's at the request's
  // arrival: a slow request must not undo a later promotion.
  void Follow(const v1::ChangeStandbyRequest::Follow& request, int address, uint64_t epoch,
              const Done& done);
  // `primary` has the address that has responded. With `confirmed`, the request names this
  // cluster's ID, and may discard its keys for an empty primary.
  void RecordIntent(StandbyRecord::Intent intent, const internal::v1::PrimaryAddress& primary,
                    bool confirmed, const Done& done);
  // Calls `then` with whether the primary has no keys, or `done` with an error.
  void AskIfEmpty(const internal::v1::PrimaryAddress& primary, const Done& done,
                  std::function<void(bool)> then);
  void Offer(const internal::v1::OfferRequest& request, const StoreDone& done);
  absl::Status RecordPromotion(bool planned, StandbyRecord* record) const;

  StandbyContext context_;
  const RoleHooks hooks_;
  shard::DataGroup* const group_;
  Term term_;  // of the driver
  std::optional<RoleDriver> driver_;
  Lifetime lifetime_;
  // Last: their destructors call back, with errors.
  InheritedLog inherited_;
  StandbyLog log_;
  MachineLog reads_;
};

}  // namespace kvd::node
