#include "mapreduce/worker/host/pipe_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "mapreduce/worker/host/pipe_command.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

class RunningPipe final : public PipeProcess {
 public:
  RunningPipe(PipeCommand command, GuestSpec spec, std::unique_ptr<WorkerProcess> process,
              OwnedFd errors)
      : command_(std::move(command)),
        spec_(std::move(spec)),
        process_(std::move(process)),
        errors_(std::move(errors)) {}

  const PipeCommand& command() const override { return command_; }

  absl::Status Write(std::string_view lines, Emitter* out) override {
    return Exchange(lines, /*to_end=*/false, out);
  }

  absl::Status Finish(Emitter* out) override {
    shutdown(process_->socket(), SHUT_WR);
    return Exchange("", /*to_end=*/true, out);
  }

 private:
  static constexpr size_t kLineBytesMax = 8 << 20;
  static constexpr int kPollMs = 50;

  absl::Status Fault(const std::string& what,
                     absl::StatusCode code = absl::StatusCode::kFailedPrecondition) const {
    return {code, absl::StrCat("program ", command_.name, " ", what)};
  }

  // Writes and reads at the same time: a program may print before it has read everything.
  absl::Status Exchange(std::string_view input, bool to_end, Emitter* out) {
    uint64_t ran = process_->schedule().ran;
    absl::Status status;
    for (int asleep_ms = 0; status.ok() && !ended_ && (to_end || !input.empty());) {
      if (spec_.cancelled != nullptr && *spec_.cancelled)
        return absl::CancelledError("the attempt was cancelled");
      pollfd fds[] = {{output_open_ ? process_->socket() : process_->handle(),
                       static_cast<short>(input.empty() ? POLLIN : POLLIN | POLLOUT), 0},
                      {errors_.get(), POLLIN, 0}};
      int ready = poll(fds, std::size(fds), kPollMs);
      WorkerProcess::Schedule now = process_->schedule();
      asleep_ms = ready == 0 && !now.runnable ? asleep_ms + kPollMs : 0;
      if (asleep_ms > spec_.limits.answer.count())
        return Fault(absl::StrCat("has neither read input nor used CPU time for ",
                                  spec_.limits.answer.count(), " ms"),
                     absl::StatusCode::kDeadlineExceeded);
      if (now.ran > ran + 3'000'000'000 && !std::exchange(warned_, true) && spec_.log)
        spec_.log(
            "slow: the program has run for 3 s on one batch, as in an endless loop; it is stopped "
            "at the CPU time limit");
      if (fds[1].revents != 0) ReadErrors();
      if (fds[0].revents == 0) continue;
      if (!output_open_) return End(out);
      ssize_t sent = send(process_->socket(), input.data(), input.size(), MSG_NOSIGNAL);
      input.remove_prefix(std::max<ssize_t>(sent, 0));
      status = ReadOutput(out);
    }
    return status;
  }

  absl::Status ReadOutput(Emitter* out) {
    char buffer[64 << 10];
    ssize_t size = read(process_->socket(), buffer, sizeof buffer);
    output_open_ = size > 0 || (size < 0 && (errno == EAGAIN || errno == EINTR));
    std::string_view text(buffer, std::max<ssize_t>(size, 0));
    for (size_t end; (end = text.find('\n')) != text.npos; text.remove_prefix(end + 1)) {
      line_ += text.substr(0, end);
      if (absl::Status status = EmitLine(out); !status.ok()) return status;
    }
    line_ += text;
    if (line_.size() <= kLineBytesMax) return absl::OkStatus();
    return Fault(absl::StrCat("printed a line of more than ", kLineBytesMax, " B, the limit"),
                 absl::StatusCode::kResourceExhausted);
  }

  absl::Status EmitLine(Emitter* out) {
    std::string_view line = line_;
    size_t tab = line.find('\t');
    absl::Status status =
        out->Emit(line.substr(0, tab), tab == line.npos ? "" : line.substr(tab + 1));
    if (absl::IsInvalidArgument(status))
      return Fault(
          absl::StrCat("printed ", Printable(line), " as KEY TAB VALUE: ", status.message()));
    line_.clear();
    return status;
  }

  void ReadErrors() {
    char buffer[64 << 10];
    ssize_t size = read(errors_.get(), buffer, sizeof buffer);
    if (size <= 0) errors_ = OwnedFd();
    absl::string_view text(buffer, std::max<ssize_t>(size, 0));
    error_tail_.append(text.data(), text.size());
    if (error_tail_.size() > 300) error_tail_.erase(0, error_tail_.size() - 300);
    for (absl::string_view line : absl::StrSplit(text, '\n', absl::SkipEmpty())) {
      if ((logged_ += line.size() + 1) <= spec_.limits.log_bytes && spec_.log)
        spec_.log(FromAbsl(line));
    }
  }

  // Requires: the process has exited.
  absl::Status End(Emitter* out) {
    ended_ = true;
    const ProcessEnd& end = process_->End(kPollMs);
    ReadErrors();
    if (end.signal == SIGXCPU || (end.signal != 0 && end.cpu_ms >= spec_.limits.cpu_ms))
      return Fault(
          absl::StrCat("used more than ", spec_.limits.cpu_ms, " ms of CPU time (limits.cpu_ms)"),
          absl::StatusCode::kResourceExhausted);
    if (end.signal == SIGKILL) return Fault("was killed", absl::StatusCode::kUnavailable);
    if (end.signal == 0 && end.exit_code >= 0 && end.exit_code <= command_.exit_code_max)
      return line_.empty() ? absl::OkStatus() : EmitLine(out);
    std::string how = end.signal != 0
                          ? absl::StrCat("signal ", end.signal)
                          : absl::StrCat("exit code ", end.exit_code, " (exit-code-max is ",
                                         command_.exit_code_max, ")");
    return Fault("exited with " + how + (error_tail_.empty() ? "" : ": " + error_tail_));
  }

  const PipeCommand command_;
  const GuestSpec spec_;
  const std::unique_ptr<WorkerProcess> process_;
  OwnedFd errors_;
  std::string line_;  // output behind the last line end
  std::string error_tail_;
  uint64_t logged_ = 0;  // bytes
  bool output_open_ = true;
  bool ended_ = false;
  bool warned_ = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<PipeProcess>> PipeProcess::Start(const GuestHost& host,
                                                                const std::string& command_line,
                                                                GuestSpec spec) {
  auto command = FindPipeCommand(host, command_line, spec.parameters);
  // Another store may have the program.
  if (!command.ok()) return absl::UnavailableError(command.status().message());
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0)
    return absl::UnavailableError(absl::StrCat("pipe: ", strerrordesc_np(errno)));
  OwnedFd errors(ends[0]);
  OwnedFd their_errors(ends[1]);
  auto process = StartProgram(host, *command, spec.limits, their_errors.get());
  if (!process.ok()) return process.status();
  return std::make_unique<RunningPipe>(*std::move(command), std::move(spec), *std::move(process),
                                       std::move(errors));
}

}  // namespace kvd::mapreduce
