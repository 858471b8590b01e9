// Applies the primary's records to a standby's controller, and starts the inherited jobs and
// schedules after a promotion. All changes are idempotent. Exists for one term of the controller's
// leader, and lives on the store's loop.
#pragma once

#include <deque>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/standby/inherited_changes.h"
#include "server/controller/standby/standby_context.h"

namespace kvd::node {

class Inheritor {
 public:
  // `schedules` lists the cluster's own. `on_progress` is called when there may be more to do.
  Inheritor(const StandbyContext* context, std::function<v1::ListSchedulesResponse()> schedules,
            std::function<void()> on_progress)
      : context_(*context),
        schedules_(std::move(schedules)),
        on_progress_(std::move(on_progress)) {}

  // Several times a second. `writable`: all groups accept writes.
  void Tick(bool writable);

  // Whether versions may be copied: their keyspaces exist, and the primary's permissions protect
  // them.
  bool AllowsPulls() const;
  // Whether the jobs and schedules of the last promotion exist.
  bool HasTakenOver() const {
    return taken_over_ == context_.record().promotion().summary().timestamp();
  }
  const StandbyProblem& problem() const { return problem_; }

 private:
  void Plan(bool writable);
  void Send(const InheritedChange& change, bool required);
  void CompleteBatch();

  const StandbyContext& context_;
  const std::function<v1::ListSchedulesResponse()> schedules_;
  const std::function<void()> on_progress_;
  // The current batch: the changes for this record, or for the promotion with this timestamp.
  std::deque<InheritedChange> batch_;
  std::optional<InheritedRecord> mirrored_;
  uint64_t promotion_ = 0;
  std::vector<std::string> warnings_;
  std::vector<std::string> subjects_;  // of the batch, whose earlier warnings are outdated
  uint64_t taken_over_ = 0;
  bool busy_ = false;
  MonotonicTime retry_at_ = kLongAgo;
  StandbyProblem problem_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
