// The kvd daemon: its start, signals, and what it tells a service manager.
#pragma once

namespace kvd::server {

// Returns the exit code.
int RunProgram(int argc, char** argv);

}  // namespace kvd::server
