// By which operators' commands come to the controller's log: one that would cost replicas that the
// settings ask for, a majority, or a store that lives, is refused unless the operator forces it.
// What is asked for is judged one after the other, each by what the one before has left. Lives on
// the store's loop.
#pragma once

#include <functional>
#include <list>
#include <optional>

#include "absl/status/statusor.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "shardctrler/scheduler/scheduler.h"
#include "shardctrler/state/command.h"

namespace kvd::node {

class ControllerRole;

class OperatorGate {
 public:
  using Done = std::function<void(absl::StatusOr<shardctrler::Result>)>;

  // Both outlive it.
  OperatorGate(Loop* loop, ControllerRole* role) : loop_(loop), role_(role) {}
  // Tells those that wait that this replica is no more.
  ~OperatorGate();

  // Has the log take the command, or refuses it: FAILED_PRECONDITION with what it would cost and
  // the command that does it all the same. UNAVAILABLE if this leader can't tell yet which stores
  // answer. Takes up to 2.5 s where a store has to be silent for the command to be right.
  void Run(shardctrler::Command command, bool force, Done done);

  // Several times a second.
  void Tick();

 private:
  struct Asked {
    shardctrler::Command command;
    bool force = false;
    Done done;
    MonotonicTime at;
  };

  // Nothing: it can't be told yet.
  std::optional<absl::Status> Judge(const Asked& asked) const;
  std::optional<absl::Status> JudgeLoss(const Asked& asked) const;
  std::optional<absl::Status> CheckForced(const Asked& asked) const;
  // What the scheduler sees; a store that has not reported to this leader counts as silent.
  shardctrler::View View() const;
  bool KnowsStores() const;
  void Propose(Asked asked);

  Loop* const loop_;
  ControllerRole* const role_;
  std::list<Asked> asked_;
  bool proposing_ = false;  // a command is on its way to the log
  Lifetime lifetime_;
};

}  // namespace kvd::node
