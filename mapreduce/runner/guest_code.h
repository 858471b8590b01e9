// Describes a job's code to a worker process.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/worker/host/guest_session.h"

namespace kvd::jobs {

// Sets the source or the worker's name, and the parameters.
void SetGuestCode(const Code& code, mapreduce::GuestSpec* guest);

// The job's input tables, for a script that reads columns by name.
mapreduce::GuestTables GuestTablesOf(const JobSpec& spec);

// The options of worker/python/worker.py. `eager`: the output of a batch must not be held back.
std::vector<std::string> PythonOptions(const JobSpec& spec, bool dry_run, bool eager);

}  // namespace kvd::jobs
