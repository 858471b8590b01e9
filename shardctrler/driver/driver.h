// Carries out open operations, while this store leads the controller. Each phase of an operation is
// a script of idempotent calls: whatever fails, the phase begins anew, here or at the next leader,
// and once it is through, the next phase is committed. Lives on the controller's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "shardctrler/driver/port.h"
#include "shardctrler/state/command.h"
#include "shardctrler/state/state.h"

namespace kvd::shardctrler {

struct DriverOptions {
  Duration retry_after_min = milliseconds(50);
  Duration retry_after_max = milliseconds(2000);
  // A round of a copy that brought no more leaves so little that the shard can be frozen.
  uint64_t last_round_bytes_max = 256 << 10;
};

class Driver {
 public:
  // Has the controller's log take a command; calls back once it is applied, or why it is not.
  using Propose = std::function<void(Command, std::function<void(absl::Status)>)>;

  // All given outlive it.
  Driver(Loop* loop, const State* state, Port* port, Propose propose, DriverOptions options)
      : loop_(loop), state_(state), port_(port), propose_(std::move(propose)), options_(options) {}
  // Answers that come later change nothing.
  ~Driver();

  // This store leads the controller, and its state has all that was committed before; or it does
  // not lead any more.
  void SetLeads(bool leads);
  // The state has changed.
  void Look();

  // Why an operation does not get on; empty if nothing is known to be in its way.
  std::string Trouble(OperationId id) const;

 private:
  struct Run {
    Phase phase = Phase::kRunning;
    uint64_t attempt = 0;  // answers of earlier ones are not heard
    uint32_t retries = 0;  // in this phase
    std::string trouble;
    // Calls of this attempt that were answered, and of the one that met the trouble.
    size_t answered = 0;
    size_t answered_before = 0;
    std::unique_ptr<Timer> retry;
  };

  void Begin(OperationId id);
  void Move(OperationId id, const Operation& o);
  void Copy(OperationId id, const Operation& o, uint64_t bytes_before = ~uint64_t{0});
  void Switch(OperationId id, const Operation& o);
  void Freeze(OperationId id, const Operation& o);
  void Reshape(OperationId id, const Operation& o);
  void Regroup(OperationId id, const Operation& o);
  // driver_restart.cc
  void Restart(OperationId id, const Operation& o);
  // Has the group serve its shards behind `after`, without data, one after the other.
  void InstallAfter(OperationId id, const Operation& o, ShardId after);
  // Whether all replicas that the group had are lost, and new ones are being made: nothing that the
  // lost ones had is asked for any more.
  bool IsRestarting(GroupId id) const;
  void Advance(OperationId id, Phase next);
  void Fail(OperationId id, const absl::Status& status);
  ShardStep StepOf(OperationId id, const Operation& o, StepKind kind) const;
  // By which the target of a move begins to take the shard in.
  ShardStep ImportOf(OperationId id, const Operation& o) const;
  void Step(OperationId id, GroupId group, ShardStep step,
            std::function<void(const StepAnswer&)> next);
  // Wraps what follows a call: nothing if the attempt is over, another attempt if it failed.
  template <class T>
  Port::Done<T> Then(OperationId id, std::function<void(const T&)> next);

  Loop* const loop_;
  const State* const state_;
  Port* const port_;
  const Propose propose_;
  const DriverOptions options_;
  bool leads_ = false;
  uint64_t attempts_ = 0;
  std::map<OperationId, Run> runs_;
  Lifetime lifetime_;
};

template <class T>
Port::Done<T> Driver::Then(OperationId id, std::function<void(const T&)> next) {
  return lifetime_.Bind([this, id, attempt = runs_.at(id).attempt,
                         next = std::move(next)](const absl::StatusOr<T>& answer) {
    auto run = runs_.find(id);
    if (run == runs_.end() || run->second.attempt != attempt) return;
    if (!answer.ok()) return Fail(id, answer.status());
    // It has come past what was in its way.
    if (++run->second.answered > run->second.answered_before) run->second.trouble.clear();
    next(*answer);
  });
}

}  // namespace kvd::shardctrler
