// A process that the demo has started. It is killed when the object is destroyed or the demo dies.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::demo {

class ChildProcess {
 public:
  struct Options {
    // The file that standard output and error are appended to. The process then has a session of
    // its own, so that Ctrl-C does not reach it. Empty: it shares the demo's terminal.
    std::string log;
    int input = -1;  // with `log`: a descriptor for standard input; -1: /dev/null
  };
  // `command` begins with the program's path. If that can't be executed, the exit code is 127.
  // Requires: the demo has one thread.
  static absl::StatusOr<std::unique_ptr<ChildProcess>> Start(std::vector<std::string> command,
                                                             const Options& options);
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  pid_t pid() const { return pid_; }
  // The exit code, or 128 plus the signal; nothing while it runs. Does not block.
  std::optional<int> Poll();
  // Does nothing once it has exited.
  void Signal(int signal);

 private:
  explicit ChildProcess(pid_t pid) : pid_(pid) {}

  const pid_t pid_;
  std::optional<int> exit_code_;
};

}  // namespace kvd::demo
