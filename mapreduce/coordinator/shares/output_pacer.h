// Applies each submitter's limit of bytes per second to the keys that its jobs write. Pure.
//
// A job pays for its whole output before it stages any of it. It therefore holds no lock while it
// waits, and there is no debt. The waiting jobs of a submitter share the rate equally.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "mapreduce/coordinator/state/state.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::jobs {

class OutputPacer {
 public:
  // Returns a submitter's current limit in bytes per second; 0: none.
  using Rates = std::function<uint64_t(const std::string& submitter)>;

  void set_rates(Rates rates) { rates_ = std::move(rates); }

  // Whether the job's current run has paid for an output of `bytes`. The first call begins the
  // payment.
  bool IsPaid(JobId id, const Entry& entry, uint64_t bytes, MonotonicTime now);
  // Continues the payments, and drops those of jobs that no longer run. Several times a second.
  void Tick(const State& state, MonotonicTime now);
  // A message for the job's status, if it is waiting.
  std::optional<std::string> WhyWaits(JobId id, const Entry& entry) const;

 private:
  struct Account {
    uint64_t rate = 0;
    double balance = 0;  // bytes; at most those of one second
    MonotonicTime updated;
    std::map<JobKey, double> unpaid;  // bytes
  };

  static void Settle(Account* account, MonotonicTime now);

  Rates rates_;
  std::map<std::string, Account> accounts_;
};

}  // namespace kvd::jobs
