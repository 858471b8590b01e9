// A job's command line, checked against the operator's list of programs.
#pragma once

#include <string>
#include <vector>

#include "mapreduce/worker/host/guest_session.h"

namespace kvd::mapreduce {

struct PipeCommand {
  std::string name;
  OwnedFd program;
  std::vector<std::string> words;  // the first is the program's path
  bool keys = false;               // input lines begin with the record's key and a tab
  int exit_code_max = 0;           // of a success
};

// INVALID_ARGUMENT: the line or a parameter is wrong. NOT_FOUND: this store can't run the program.
absl::StatusOr<PipeCommand> FindPipeCommand(const GuestHost& host, const std::string& line,
                                            const wire::Parameters& parameters);

// Starts the program in the sandbox. `errors` is as in ProcessOptions.
absl::StatusOr<std::unique_ptr<WorkerProcess>> StartProgram(const GuestHost& host,
                                                            const PipeCommand& command,
                                                            const GuestLimits& limits, int errors);

}  // namespace kvd::mapreduce
