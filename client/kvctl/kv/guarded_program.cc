#include "client/kvctl/kv/guarded_program.h"

#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/common/context.h"

namespace kvd::kvctl {
namespace {

std::atomic<int> guard_socket = -1;
std::atomic<bool> terminal_interrupted = false;

// Async-signal-safe.
void SendOrder(const GuardOrder& order) {
  int saved = errno;
  send(guard_socket, &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT);
  errno = saved;
}

void PassOn(int signal, siginfo_t* info, void* /*context*/) {
  // The terminal has sent Ctrl-C to the command too.
  if (signal != SIGINT || info->si_code != SI_KERNEL) return SendOrder({.signal = signal});
  terminal_interrupted = true;
}

// Starts the guard with its end of the socket. Returns errno, or 0.
int SpawnGuard(const std::vector<std::string>& words, uint64_t grace_ms, int input, int socket,
               pid_t* guard) {
  std::vector<std::string> all = {kLockGuardName, std::to_string(socket), std::to_string(grace_ms)};
  all.insert(all.end(), words.begin(), words.end());
  std::vector<char*> arguments;
  arguments.reserve(all.size() + 1);
  for (std::string& word : all) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t inherit;
  posix_spawn_file_actions_init(&inherit);
  posix_spawn_file_actions_adddup2(&inherit, socket, socket);  // clears FD_CLOEXEC
  if (input != STDIN_FILENO) posix_spawn_file_actions_adddup2(&inherit, input, STDIN_FILENO);
  int failed = posix_spawn(guard, "/proc/self/exe", &inherit, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&inherit);
  return failed;
}

// Sends each renewal, and the loss, of the lease to the guard until that exits. Nothing if the
// guard was killed.
std::optional<GuardReport> AwaitGuard(pid_t guard, const client::KeptLease& lease) {
  constexpr int kPollMillis = 20;
  int64_t sent = -1;
  for (pollfd ready{guard_socket, POLLIN, 0}; poll(&ready, 1, kPollMillis) <= 0;) {
    int64_t until = lease.HeldUntil().time_since_epoch().count();
    if (std::exchange(sent, until) != until) SendOrder({.held_until = until});
  }
  while (waitpid(guard, nullptr, 0) < 0 && errno == EINTR) {
  }
  GuardReport report;
  ssize_t size = recv(guard_socket, &report, sizeof report, MSG_DONTWAIT);
  // Orders that the guard has not read cause this error, once, ahead of its report.
  if (size < 0 && errno == ECONNRESET)
    size = recv(guard_socket, &report, sizeof report, MSG_DONTWAIT);
  if (size > 0) return report;
  KillDescendants();
  return std::nullopt;
}

}  // namespace

GuardReport RunGuarded(const std::vector<std::string>& words, uint64_t grace_ms, int input,
                       const client::KeptLease& lease) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
    throw Failure{absl::InternalError(absl::StrCat("socketpair: ", strerror(errno)))};
  guard_socket = ends[0];
  SendOrder({.held_until = lease.HeldUntil().time_since_epoch().count()});
  // A signal that would terminate kvctl goes to the command; then the hold is released.
  struct sigaction pass = {};
  pass.sa_sigaction = PassOn;
  pass.sa_flags = SA_SIGINFO;
  std::map<int, struct sigaction> before;
  for (int signal : StopSignals()) sigaction(signal, &pass, &before[signal]);
  // If the guard is killed, the command's processes become children of kvctl.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  pid_t guard = 0;
  int failed = SpawnGuard(words, grace_ms, input, ends[1], &guard);
  close(ends[1]);
  std::optional<GuardReport> report = failed == 0 ? AwaitGuard(guard, lease) : std::nullopt;
  prctl(PR_SET_CHILD_SUBREAPER, 0);
  for (const auto& [signal, action] : before) sigaction(signal, &action, nullptr);
  close(guard_socket.exchange(-1));
  if (failed != 0) {
    throw Failure{absl::InternalError(
        absl::StrCat("cannot start ", kLockGuardName, " (/proc/self/exe): ", strerror(failed)))};
  }
  if (!report) {
    throw Failure{absl::AbortedError(
        absl::StrCat("the command was killed because its ", kLockGuardName, " was killed"))};
  }
  if (report->exec_error != 0) {
    throw Failure{absl::NotFoundError(absl::StrCat(words[0], ": ", strerror(report->exec_error))),
                  127};
  }
  return *report;
}

int ExitCodeOf(const GuardReport& report) {
  const int status = report.wait_status;
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

void ExitIfKilledByCtrlC(const GuardReport& report) {
  const int status = report.wait_status;
  if (terminal_interrupted && WIFSIGNALED(status) && WTERMSIG(status) == SIGINT)
    (void)raise(SIGINT);
}

}  // namespace kvd::kvctl
