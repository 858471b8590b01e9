// The limits on unfinished and on running jobs. With `shares`, one submitter cannot use up a limit
// for the others. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "mapreduce/coordinator/state/state.h"
#include "proto/foundation/base/share.h"

namespace kvd::jobs {

// A Busy error if jobs-open-max allows the submitter no further job.
absl::Status CheckOpenJobs(const State& state, const std::string& submitter, bool shares);
// The unfinished jobs of each submitter, and the number at which CheckOpenJobs refuses it.
std::vector<Holding> ListOpenJobs(const State& state);

// The jobs that count towards jobs-at-once, at the time of construction.
class RunningJobs {
 public:
  RunningJobs(const State& state, bool shares);

  // Whether a further job with this spec may start.
  bool Admits(const JobSpec& spec) const;
  size_t CountOf(const std::string& submitter) const;

 private:
  bool IsExempt(const JobSpec& spec) const;

  const bool shares_;
  const uint64_t limit_;
  const bool limit_is_set_;
  size_t count_ = 0;
  std::map<std::string, size_t> by_submitter_;
};

}  // namespace kvd::jobs
