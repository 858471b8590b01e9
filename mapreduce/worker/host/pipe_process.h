// One run of an external program. Each line of its standard output is a key, or a key, a tab and a
// value. No error blames a record.
#pragma once

#include <memory>
#include <string>

#include "mapreduce/worker/host/pipe_command.h"

namespace kvd::mapreduce {

class PipeProcess {
 public:
  // Of `spec` it uses parameters, limits and callbacks.
  static absl::StatusOr<std::unique_ptr<PipeProcess>> Start(const GuestHost& host,
                                                            const std::string& command_line,
                                                            GuestSpec spec);
  virtual ~PipeProcess() = default;

  virtual const PipeCommand& command() const = 0;
  // Writes to its standard input, and emits the lines that it prints meanwhile.
  virtual absl::Status Write(std::string_view lines, Emitter* out) = 0;
  // Closes its standard input, and emits its output until it exits.
  virtual absl::Status Finish(Emitter* out) = 0;
};

}  // namespace kvd::mapreduce
