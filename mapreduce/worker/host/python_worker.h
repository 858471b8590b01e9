// Runs the worker of worker/python in the interpreter that the operator has allowed.
#pragma once

#include <memory>

#include "mapreduce/worker/host/pipe_command.h"

namespace kvd::mapreduce {

// NOT_FOUND if this store has no interpreter.
absl::StatusOr<PipeCommand> FindPython(const GuestHost& host);

absl::StatusOr<std::unique_ptr<WorkerProcess>> StartPython(const GuestHost& host,
                                                           const GuestSpec& spec);

}  // namespace kvd::mapreduce
