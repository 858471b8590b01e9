// The scheduling of one attempt's thread: like a loop during a query's head start, and afterwards
// as paced background work. Each attempt has a new thread, which alone uses this object.
#pragma once

#include <optional>

#include "mapreduce/coordinator/protocol.h"
#include "mapreduce/runner/resources/head_start.h"
#include "mapreduce/runner/resources/pace.h"

namespace kvd::jobs {

class AttemptPriority {
 public:
  // Shared by the attempts of a store.
  struct Shared {
    HeadStart* head_start = nullptr;
    Pace* pace = nullptr;
    double floor = 1;  // the share of a core at the highest pressure
  };

  // All pointers outlive it.
  AttemptPriority(const Shared& shared, const Assignment* assignment, Cancellation* cancellation);
  ~AttemptPriority();
  AttemptPriority(const AttemptPriority&) = delete;
  AttemptPriority& operator=(const AttemptPriority&) = delete;

  // As Pace::Runner::Pause.
  absl::Status Pause();

 private:
  // Charges the CPU time since the last call. False if the head start is used up.
  bool ChargeHeadStart();
  void Lower();

  const Shared shared_;
  const Assignment& assignment_;
  Cancellation* const cancellation_;
  Duration charged_ = Duration::zero();
  std::optional<Pace::Runner> pace_;  // empty during the head start
};

}  // namespace kvd::jobs
