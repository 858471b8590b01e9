// Checks of a job's input that precede the publication of its output. Pure.
#pragma once

#include <string>

#include "mapreduce/coordinator/state/state.h"

namespace kvd::jobs {

// Why a job whose maps are done must not write its output: an input is empty, and may not be.
// Empty: it may.
std::string FindEmptyInput(const Entry& entry);

// The same for a job that would copy keys with a TTL or a lease to permanent keys.
std::string FindTemporaryCopy(const Entry& entry);

// The same for a JSON field that the job's built-in map function names and no row has.
std::string FindAbsentField(const Entry& entry);

}  // namespace kvd::jobs
