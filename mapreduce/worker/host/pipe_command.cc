#include "mapreduce/worker/host/pipe_command.h"

#include <filesystem>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/split_words.h"

namespace kvd::mapreduce {

absl::StatusOr<PipeCommand> FindPipeCommand(const GuestHost& host, const std::string& line,
                                            const wire::Parameters& parameters) {
  PipeCommand command;
  if (!SplitWords(line, &command.words, /*strict=*/true) || command.words.empty() ||
      line.find('\0') != line.npos)
    return absl::InvalidArgumentError("the command " + Printable(line) +
                                      " must be one program with arguments, closed quotes and no "
                                      "zero byte: there is no shell to interpret | & ; < >");
  for (const auto& [name, value] : parameters) {
    if (name == "keys" && !absl::SimpleAtob(value, &command.keys))
      return absl::InvalidArgumentError("parameter keys is " + Printable(value) +
                                        ", not true or false");
    if (name == "exit-code-max" && !absl::SimpleAtoi(value, &command.exit_code_max))
      return absl::InvalidArgumentError("parameter exit-code-max is " + Printable(value) +
                                        ", not a number");
  }
  command.name = command.words[0];
  auto listed = host.programs.paths().find(command.name);
  if (listed == host.programs.paths().end()) {
    std::string names = absl::StrJoin(host.programs.names(), ", ");
    return absl::NotFoundError(
        absl::StrCat("program ", Printable(command.name),
                     " is not in this store's list (kvd --pipe-program NAME=PATH); available: ",
                     names.empty() ? "none" : names));
  }
  // On Debian, awk and python3 are symbolic links.
  std::error_code error;
  command.words[0] = std::filesystem::canonical(listed->second, error);
  if (error) return absl::NotFoundError(listed->second + ": " + error.message());
  auto program = OpenProgram(command.words[0]);
  if (!program.ok()) return absl::NotFoundError(program.status().message());
  command.program = *std::move(program);
  return command;
}

absl::StatusOr<std::unique_ptr<WorkerProcess>> StartProgram(const GuestHost& host,
                                                            const PipeCommand& command,
                                                            const GuestLimits& limits, int errors) {
  // Address space for the libraries of an interpreter.
  constexpr uint64_t kLibrariesBytes = 256 << 20;
  uint64_t data_bytes = limits.memory_bytes + kFramesBytes;
  return WorkerProcess::Start({.program_fd = command.program.get(),
                               .name = command.name,
                               .directory = host.directory,
                               .user = host.user,
                               .data_bytes = data_bytes,
                               .address_space_bytes = data_bytes + kLibrariesBytes,
                               .cpu_ms = limits.cpu_ms,
                               .nice = host.nice,
                               .command = command.words,
                               .errors = errors});
}

}  // namespace kvd::mapreduce
