#include "mapreduce/worker/host/python_worker.h"

namespace kvd::mapreduce {

// Defined by worker/python/embed.cmake.
extern const char* const kPythonWorkerSource;

absl::StatusOr<PipeCommand> FindPython(const GuestHost& host) {
  if (!host.programs.paths().contains("python3")) {
    return absl::NotFoundError(
        "this store does not run Python jobs: start it with --pipe-program "
        "python3=/usr/bin/python3");
  }
  return FindPipeCommand(host, "python3 -B -s -c", {});
}

absl::StatusOr<std::unique_ptr<WorkerProcess>> StartPython(const GuestHost& host,
                                                           const GuestSpec& spec) {
  auto command = FindPython(host);
  if (!command.ok()) return command.status();
  command->words.emplace_back(kPythonWorkerSource);
  command->words.insert(command->words.end(), spec.python_options.begin(),
                        spec.python_options.end());
  return StartProgram(host, *command, spec.limits, /*errors=*/-1);
}

}  // namespace kvd::mapreduce
