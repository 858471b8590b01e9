#include "mapreduce/runner/resources/attempt_priority.h"

#include <ctime>
#include <utility>

#include "proto/foundation/runtime/background_pace.h"

namespace kvd::jobs {

AttemptPriority::AttemptPriority(const Shared& shared, const Assignment* assignment,
                                 Cancellation* cancellation)
    : shared_(shared), assignment_(*assignment), cancellation_(cancellation) {
  if (!assignment->spec->query || !ChargeHeadStart()) Lower();
}

AttemptPriority::~AttemptPriority() {
  if (!pace_) ChargeHeadStart();
}

absl::Status AttemptPriority::Pause() {
  if (cancellation_->IsSet()) return absl::CancelledError("the attempt was cancelled");
  if (!pace_ && !ChargeHeadStart()) Lower();
  if (!pace_) return absl::OkStatus();
  PaceBackground(shared_.floor);
  return pace_->Pause();
}

bool AttemptPriority::ChargeHeadStart() {
  timespec time = {};
  if (clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) != 0) return false;
  Duration used = std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
  MonotonicTime now(std::chrono::steady_clock::now().time_since_epoch());
  return shared_.head_start->Spend(assignment_.id.job, assignment_.spec->submitter,
                                   used - std::exchange(charged_, used), now);
}

void AttemptPriority::Lower() {
  pace_.emplace(shared_.pace, assignment_.id.job, cancellation_);
  ScheduleAsBackground();
}

}  // namespace kvd::jobs
