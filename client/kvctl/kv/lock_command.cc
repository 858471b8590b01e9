// lock: another program runs while this one has a lock.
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
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/kv/lock_guard.h"
#include "client/kvctl/kv/lock_options.h"
#include "client/kvctl/text/format.h"
#include "client/lib/recipes/place.h"
#include "proto/foundation/encoding/bytes.h"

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

// As a shell tells how its command has ended.
int ExitCodeOf(int status) {
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

// Starts the guard with its end of the socket. Returns errno, or 0.
int SpawnGuard(const std::vector<std::string>& words, uint64_t grace_ms, int socket, pid_t* guard) {
  std::vector<std::string> all = {kLockGuardName, std::to_string(socket), std::to_string(grace_ms)};
  all.insert(all.end(), words.begin(), words.end());
  std::vector<char*> arguments;
  arguments.reserve(all.size() + 1);
  for (std::string& word : all) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t inherit;
  posix_spawn_file_actions_init(&inherit);
  posix_spawn_file_actions_adddup2(&inherit, socket, socket);  // clears FD_CLOEXEC
  int failed = posix_spawn(guard, "/proc/self/exe", &inherit, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&inherit);
  return failed;
}

// Sends each renewal, and the loss, of the lock to the guard until that exits. Nothing if the guard
// was killed.
std::optional<GuardReport> AwaitGuard(pid_t guard, const recipes::Place& lock) {
  constexpr int kPollMillis = 20;
  int64_t sent = -1;
  for (pollfd ready{guard_socket, POLLIN, 0}; poll(&ready, 1, kPollMillis) <= 0;) {
    int64_t until = lock.HeldUntil().time_since_epoch().count();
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

GuardReport RunGuarded(const std::vector<std::string>& words, uint64_t grace_ms,
                       const recipes::Place& lock) {
  setenv("KVD_LOCK_NUMBER", std::to_string(lock.number()).c_str(), /*overwrite=*/1);
  setenv("KVD_LOCK_KEY", lock.key().c_str(), /*overwrite=*/1);
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
    throw Failure{absl::InternalError(absl::StrCat("socketpair: ", strerror(errno)))};
  guard_socket = ends[0];
  SendOrder({.held_until = lock.HeldUntil().time_since_epoch().count()});
  // A signal that would terminate kvctl goes to the command; then the lock is released.
  struct sigaction pass = {};
  pass.sa_sigaction = PassOn;
  pass.sa_flags = SA_SIGINFO;
  std::map<int, struct sigaction> before;
  for (int signal : StopSignals()) sigaction(signal, &pass, &before[signal]);
  // If the guard is killed, the command's processes become children of kvctl.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  pid_t guard = 0;
  int failed = SpawnGuard(words, grace_ms, ends[1], &guard);
  close(ends[1]);
  std::optional<GuardReport> report = failed == 0 ? AwaitGuard(guard, lock) : std::nullopt;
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

// After Ctrl-C, bash stops a script only if the signal has killed the script's child.
void ExitIfKilledByCtrlC(int wait_status) {
  if (terminal_interrupted && WIFSIGNALED(wait_status) && WTERMSIG(wait_status) == SIGINT)
    (void)raise(SIGINT);
}

// Holds() is up to half a second late for a key that was deleted.
bool IsStillHeld(Client* client, const Held& lock) {
  if (!lock.Holds()) return false;
  Condition held = lock.StillHeld();
  auto value = client->Get(held.key);
  return !value.ok() || (value->has_value() && (*value)->version == held.version);
}

}  // namespace

void AddLockCommand(CLI::App& app, Context& context, int* exit_code) {
  struct Args {
    std::string name;
    LockOptions lock;
    bool shared = false;
    uint64_t permits = 1;
    uint64_t kill_after_ms = 500;
  };
  auto args = std::make_shared<Args>();
  CLI::App* command = app.add_subcommand("lock", "Run a program while holding a lock");
  command->prefix_command();
  command->add_option("name", args->name, "Name of the lock")->required();
  args->lock.AddTo(command);
  auto* shared = command->add_flag("--shared", args->shared,
                                   "Acquire a shared lock instead of an exclusive one");
  command
      ->add_option("--permits", args->permits,
                   "Number of simultaneous holders (a semaphore); must be the same for all callers")
      ->excludes(shared)
      ->check(CLI::Range(1, 1'000'000));
  command->add_option("--kill-after-ms", args->kill_after_ms, "Time between SIGTERM and SIGKILL")
      ->check(CLI::Range(0, 86'400'000))
      ->capture_default_str();
  command->footer(
      "Example: kvctl lock backups/nightly tar czf /srv/backup.tgz /home\n"
      "If the lock is lost, or kvctl is killed, the program and its descendants get SIGTERM, and\n"
      "then SIGKILL. So do processes that the program leaves behind, unless they have called "
      "setsid.\n"
      "The exit code is the program's; 5 in place of 0 if the lock was lost.\n"
      "A write that is applied only while the lock is held:\n"
      "  printf 'if %s exists\\nput report done\\n' \"$KVD_LOCK_KEY\" | kvctl txn\n"
      "KVD_LOCK_NUMBER is the fencing number: each holder has a higher one.");
  command->callback([&context, args, exit_code] {
    if (context.program.empty())
      throw Failure{absl::InvalidArgumentError("lock needs a program to run")};
    Client* client = OrFail(context.client());
    HoldOptions options = args->lock.Get();
    std::string name = OrFail(context.Bytes(args->name));
    auto lock = OrFail(args->shared        ? AcquireSharedLock(client, name, options)
                       : args->permits > 1 ? AcquirePermit(client, name, args->permits, options)
                                           : AcquireLock(client, name, options));
    GuardReport report =
        RunGuarded(context.program, args->kill_after_ms, dynamic_cast<recipes::Place&>(*lock));
    *exit_code = ExitCodeOf(report.wait_status);
    if (report.lost != 0 || !IsStillHeld(client, *lock)) {
      throw Failure{
          absl::AbortedError(absl::StrCat("lock ", Printable(name),
                                          " was lost while the command ran: its lease "
                                          "expired or was revoked, or its key was deleted")),
          *exit_code};
    }
    (void)lock->Release();
    if (!context.in_shell) ExitIfKilledByCtrlC(report.wait_status);
  });
}

}  // namespace kvd::kvctl
