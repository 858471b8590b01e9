// kvctl: the command line of kvd.
#pragma once

namespace kvd::kvctl {

// Returns the exit code.
int RunProgram(int argc, char** argv);

}  // namespace kvd::kvctl
