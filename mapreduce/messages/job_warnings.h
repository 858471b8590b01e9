// The warnings in the status of a job. Pure.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

// Those that the job has recorded, followed by those of its counters (doubt_counters.h).
std::vector<std::string> WarningsOf(const Job& job);

}  // namespace kvd::jobs
