// External programs as functions of a job, as in Hadoop Streaming.
#pragma once

#include <memory>
#include <string>

#include "mapreduce/worker/host/guest_session.h"

namespace kvd::mapreduce {

// The program reads the values as lines. One process serves a whole attempt.
absl::StatusOr<std::unique_ptr<MapFunction>> StartPipeMap(const GuestHost& host,
                                                          const std::string& command_line,
                                                          GuestSpec spec);

// The program reads KEY TAB VALUE lines in key order. Each Flush ends a process. `host` outlives
// the function.
std::unique_ptr<ReduceFunction> MakePipeReduce(const GuestHost* host, wire::Role role,
                                               const std::string& command_line, GuestSpec spec);

}  // namespace kvd::mapreduce
