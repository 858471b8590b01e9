// Waking a thread costs more than a small task. A loop's thread that has just slept therefore runs
// the tasks that it posts to sleeping loops, while it holds their gates. A busy thread wakes those
// loops instead, so the work spreads over more threads as the load grows.
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/foundation/runtime/running_loop.h"

namespace kvd {

bool CqLoop::HasTimeToHelp() const { return !stopped_ && Now() - awake_since_ < help_for_; }

bool CqLoop::OffersHelp(CqLoop* other) {
  if (other == this) {
    // The task comes from a loop that this one helps. It must take another turn before it sleeps.
    local_.emplace_back([] {});
    return true;
  }
  if (visitor() == nullptr || other->visitor() != visitor() || !HasTimeToHelp()) return false;
  // A loop that collects the results of others then runs once, after them.
  std::erase(helped_, other);
  helped_.push_back(other);
  return true;
}

void CqLoop::HelpOthers() {
  while (!helped_.empty()) {
    CqLoop* other = helped_.front();
    helped_.erase(helped_.begin());
    if (!HasTimeToHelp() || !other->RunOnHelper()) other->WakeIfNeeded();
  }
}

bool CqLoop::RunOnHelper() {
  // The end of a sleep is computed a little after its length.
  constexpr Duration kTimerSlack = std::chrono::microseconds(100);
  if (!TryHold()) return false;
  // A loop also leaves its gate between two tasks, for its visitor.
  bool sleeps = sleeps_until_ != kLongAgo && !stopped_;
  if (sleeps) {
    RunsLoop in_its_place(this);
    current_ = this;
    do {
      RunPosted();
    } while (!local_.empty() && thread_owner_->HasTimeToHelp());
    current_ = thread_owner_;
    sleeps = local_.empty() && running_.empty() && !HasRequests() &&
             (timers_.empty() || timers_.begin()->first.first + kTimerSlack >= sleeps_until_);
  }
  Release();
  return sleeps;
}

void CqLoop::WakeIfNeeded() {
  bool must_wake;
  {
    MutexLock lock(&mutex_);
    must_wake = !stopped_ && MustWake();
  }
  if (must_wake) Wake();
}

}  // namespace kvd
