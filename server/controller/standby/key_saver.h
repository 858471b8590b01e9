// Has the groups save the keys that a follow is about to discard, and ends their retention after
// the undo window. Exists for one term of the controller's leader, and lives on the store's loop.
#pragma once

#include <optional>

#include "server/controller/standby/round_runner.h"

namespace kvd::node {

// For how long a follow would keep the discarded keys; 0: it would not save them.
uint64_t SavingSeconds(const StandbyContext& context);

class KeySaver {
 public:
  using Saved = v1::StandbyStatus::Discarded;

  // `context` outlives it.
  KeySaver(const StandbyContext* context, std::function<void()> on_progress)
      : context_(*context), on_progress_(std::move(on_progress)) {}

  // Several times a second.
  void Tick();
  // Continues to save the live keys with a version above `kept`. Returns their record once they are
  // saved; its `bytes` are 0 if there was nothing to save. Requires: the record has an intent, and
  // all groups have its role.
  std::optional<Saved> Save(uint64_t kept);
  StandbyProblem problem() const { return runner_ ? runner_->problem() : StandbyProblem(); }
  bool saving() const { return runner_.has_value(); }

 private:
  const StandbyContext& context_;
  const std::function<void()> on_progress_;
  std::optional<RoundRunner> runner_;
  uint64_t epoch_ = 0;  // of the runner
  uint64_t kept_ = 0;
};

}  // namespace kvd::node
