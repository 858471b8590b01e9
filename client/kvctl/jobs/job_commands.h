// The commands of jobs, file by file.
#pragma once

#include "client/kvctl/common/context.h"

namespace kvd::kvctl {

// run, submit, dry-run.
void AddJobRunCommands(CLI::App* job, Context& context, int* exit_code);
// result.
void AddJobResultCommand(CLI::App* job, Context& context);

}  // namespace kvd::kvctl
