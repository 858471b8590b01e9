// Any program as a map function: values go to its standard input as lines, and each line of its
// standard output is a key, or a key, a tab and a value. One process serves a whole attempt.
#pragma once

#include <memory>
#include <string>

#include "mapreduce/worker/host/guest_session.h"

namespace kvd::mapreduce {

// Of `spec` it uses parameters, limits and callbacks. No error of the function blames a record.
absl::StatusOr<std::unique_ptr<MapFunction>> StartPipeMap(const GuestHost& host,
                                                          const std::string& command_line,
                                                          GuestSpec spec);

}  // namespace kvd::mapreduce
