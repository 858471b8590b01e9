// The age of the outputs of continuous jobs, and the warnings for their readers. Pure.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/coordinator/port.h"
#include "mapreduce/coordinator/state/state.h"

namespace kvd::jobs {

struct ViewState {
  JobId job;
  std::string prefix;
  Timestamp current;  // the rows reflect the input at this time; 0: unknown
  // Empty unless the view is stale, omits bad records, or reads outdated types. It omits the
  // job's error, which may quote rows that the reader has no permission for.
  std::string warning;
};

// The continuous jobs that have published an output, and are open or among `ended`.
std::vector<ViewState> ViewStates(const State& state, const std::vector<EndedView>& ended,
                                  Timestamp now);

// The warnings of the views that the job reads; at most kWarningsMax.
std::vector<std::string> StaleInputs(const std::vector<ViewState>& views, const JobSpec& reader);

}  // namespace kvd::jobs
