// Takes a change of the cluster's role through its phases: docs/internals/standby/roles.md. Exists
// for one term of the controller's leader, and lives on the store's loop.
#pragma once

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/standby/followers.h"
#include "server/controller/standby/inheritor.h"
#include "server/controller/standby/key_saver.h"
#include "server/controller/standby/replicator.h"
#include "server/controller/standby/role_assigner.h"
#include "server/controller/standby/takeovers.h"

namespace kvd::node {

// The parts of the controller that a change of the role depends on.
struct RoleHooks {
  std::function<v1::ListSchedulesResponse()> schedules;
  // Cancels the continuous jobs and the undecided bulk changes. Returns whether there was none.
  std::function<bool()> stop_writers;
  // Whether each responding store has reported within this time.
  std::function<bool(Duration)> all_reported;
  // Calls back once: OK if the cluster has no key, and FAILED_PRECONDITION if it has one.
  std::function<void(std::function<void(const absl::Status&)>)> check_empty;
  // The same for the keys that may have changed after the timestamp.
  std::function<void(Timestamp, std::function<void(const absl::Status&)>)> check_unchanged;
};

class RoleDriver {
 public:
  // Both outlive it.
  RoleDriver(const StandbyContext* context, const RoleHooks* hooks);

  // Several times a second, and after the record has changed.
  void Tick();

  const RoleAssigner& assigner() const { return assigner_; }
  Followers& followers() { return followers_; }
  Takeovers& takeovers() { return takeovers_; }
  const Replicator& replicator() const { return replicator_; }
  v1::StandbyStatus Describe() const;

 private:
  std::function<void()> Waker();
  // Each returns whether it has begun a step.
  bool AdoptLostRole();
  bool RecordHistory();
  bool AdvancePurge();
  bool AdvanceFence();
  bool AdvanceIntent();
  bool FinishPromotion();
  // Logs a change, unless the epoch changes first.
  bool Log(const std::function<void(const ClusterFacts&, StandbyRecord*)>& change);
  // Marks the driver as busy, and returns the callback that ends the step.
  MachineLog::Done BeginStep();

  const StandbyContext& context_;
  const RoleHooks& hooks_;
  Lifetime lifetime_;
  bool waking_ = false;
  bool busy_ = false;
  RoleAssigner assigner_{&context_, Waker()};
  Followers followers_{&context_};
  Takeovers takeovers_{&context_, &assigner_};
  Inheritor inheritor_{&context_, hooks_.schedules, Waker()};
  Replicator replicator_{&context_, Waker()};
  KeySaver saver_{&context_, Waker()};
  // The epoch in which all groups hid versions, and the controller's time then.
  uint64_t hidden_epoch_ = 0;
  Timestamp hidden_at_;
  MonotonicTime history_recorded_ = context_.loop->Now();
  StandbyProblem problem_;
};

}  // namespace kvd::node
