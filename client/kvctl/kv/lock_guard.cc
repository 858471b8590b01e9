#include "client/kvctl/kv/lock_guard.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"

namespace kvd::kvctl {
namespace {

constexpr std::chrono::milliseconds kReapEvery{10};

struct Descendant {
  pid_t pid = 0;
  pid_t group = 0;
  pid_t session = 0;
  char state = 0;  // 'Z': a zombie
};

// The descendants of this process that have not been reaped.
std::vector<Descendant> Descendants() {
  std::multimap<pid_t, Descendant> by_parent;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    Descendant process;
    if (!absl::SimpleAtoi(entry->path().filename().string(), &process.pid)) continue;
    std::string stat;
    std::ifstream file(entry->path() / "stat");
    std::getline(file, stat, '\0');
    // The name, in parentheses, may contain any character.
    std::istringstream fields(stat.substr(stat.rfind(')') + 1));
    pid_t parent = 0;
    if (fields >> process.state >> parent >> process.group >> process.session)
      by_parent.emplace(parent, process);
  }
  std::vector<Descendant> found = {{.pid = getpid()}};
  for (size_t i = 0; i < found.size(); ++i) {
    while (auto child = by_parent.extract(found[i].pid)) found.push_back(child.mapped());
  }
  found.erase(found.begin());
  return found;
}

bool HasTerminal() {
  int terminal = open("/dev/tty", O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
  if (terminal >= 0) close(terminal);
  return terminal >= 0;
}

class LockGuard {
 public:
  LockGuard(int socket, std::chrono::milliseconds grace) : socket_(socket), grace_(grace) {}

  GuardReport Run(char** command) {
    if (!TakeOrders() || Clock::now() >= held_until_) return {.lost = 1};
    Start(command);
    if (report_.exec_error != 0) return report_;
    // Signals to kvctl's process group must not reach the guard.
    setsid();
    while (command_ != 0 && report_.lost == 0) Wait(held_until_);
    if (report_.lost == 0) {
      // A process that has left the session is a daemon, and is meant to outlive the command. The
      // others may be about to exit, as the reader of a process substitution is.
      spare_daemons_ = true;
      AwaitExit();
    }
    Signal(SIGTERM);
    Signal(SIGCONT);
    AwaitExit();
    while (Signal(SIGKILL) || command_ != 0) Wait(Clock::now() + kReapEvery);
    return report_;
  }

 private:
  using Clock = std::chrono::steady_clock;

  void Start(char** command) {
    sigset_t all, before, exits;
    sigfillset(&all);
    sigemptyset(&exits);
    sigaddset(&exits, SIGCHLD);
    sigprocmask(SIG_SETMASK, &all, &before);
    signal(SIGCHLD, SIG_DFL);
    exits_ = signalfd(-1, &exits, SFD_CLOEXEC | SFD_NONBLOCK);
    // Orphans among the descendants become children of the guard.
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    // At a terminal the command stays in kvctl's process group, which job control knows.
    bool own_group = !HasTerminal();
    session_ = getsid(0);
    pid_t guard = getpid();
    int failure[2];
    pid_t child = exits_ >= 0 && pipe2(failure, O_CLOEXEC) == 0 ? fork() : -1;
    if (child < 0) {
      report_.exec_error = errno;
      return;
    }
    if (child == 0) {
      prctl(PR_SET_PDEATHSIG, SIGKILL);
      if (getppid() != guard) _exit(127);
      if (own_group) setpgid(0, 0);
      sigprocmask(SIG_SETMASK, &before, nullptr);
      execvp(command[0], command);
      int32_t error = errno;
      _exit(write(failure[1], &error, sizeof error) < 0 ? 126 : 127);
    }
    close(failure[1]);
    if (read(failure[0], &report_.exec_error, sizeof report_.exec_error) < 0)
      report_.exec_error = 0;
    close(failure[0]);
    command_ = child;
    if (own_group) group_ = child;
  }

  // Reads the orders that have arrived. False if kvctl has exited.
  bool TakeOrders() {
    GuardOrder order;
    ssize_t size = 0;
    while ((size = recv(socket_, &order, sizeof order, MSG_DONTWAIT)) > 0) {
      if (order.signal == 0) {
        held_until_ = Clock::time_point(Clock::duration(order.held_until));
      } else if (command_ == 0) {
        pending_signal_ = static_cast<int>(order.signal);
      } else {
        Signal(static_cast<int>(order.signal));
      }
    }
    return size < 0 && errno == EAGAIN;
  }

  // Handles orders and exits, after waiting for one until `until`.
  void Wait(Clock::time_point until) {
    if (pending_signal_ != 0) Signal(std::exchange(pending_signal_, 0));
    auto left = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now());
    pollfd ready[] = {{exits_, POLLIN, 0}, {kvctl_runs_ ? socket_ : -1, POLLIN, 0}};
    poll(ready, 2, static_cast<int>(std::clamp<int64_t>(left.count(), 0, 60'000)));
    signalfd_siginfo exited;
    while (read(exits_, &exited, sizeof exited) > 0) {
    }
    kvctl_runs_ = kvctl_runs_ && TakeOrders();
    if (command_ != 0 && (!kvctl_runs_ || Clock::now() >= held_until_)) report_.lost = 1;
    int status = 0;
    for (pid_t pid = 0; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
      if (pid != command_) continue;
      report_.wait_status = status;
      command_ = 0;
    }
  }

  // Waits at most for the grace period.
  void AwaitExit() {
    Clock::time_point until = Clock::now() + grace_;
    while (Signal(0) && Clock::now() < until) Wait(Clock::now() + kReapEvery);
  }

  // Signals the command and its descendants. False if none is running that may be signalled.
  bool Signal(int number) const {
    bool any = false;
    bool group_signalled = false;
    for (const Descendant& process : Descendants()) {
      if (spare_daemons_ && process.session != session_) continue;
      any = any || (process.state != 'Z' && kill(process.pid, 0) == 0);
      if (group_ == 0 || process.group != group_) {
        kill(process.pid, number);
      } else if (!std::exchange(group_signalled, true)) {
        kill(-group_, number);
      }
    }
    return any;
  }

  const int socket_;
  const std::chrono::milliseconds grace_;
  int exits_ = -1;     // readable after a child has exited
  pid_t command_ = 0;  // 0: not started, or reaped
  pid_t group_ = 0;    // of the command; 0: it has none of its own
  pid_t session_ = 0;  // of the command
  Clock::time_point held_until_;
  int pending_signal_ = 0;  // arrived before the command was started
  bool kvctl_runs_ = true;
  bool spare_daemons_ = false;
  GuardReport report_;
};

}  // namespace

int RunLockGuard(char** argv) {
  int socket = -1;
  int64_t grace_ms = 0;
  if (argv[1] == nullptr || argv[2] == nullptr || argv[3] == nullptr ||
      !absl::SimpleAtoi(argv[1], &socket) || !absl::SimpleAtoi(argv[2], &grace_ms) ||
      fcntl(socket, F_SETFD, FD_CLOEXEC) != 0)
    return 2;
  prctl(PR_SET_NAME, kLockGuardName);
  GuardReport report = LockGuard(socket, std::chrono::milliseconds(grace_ms)).Run(argv + 3);
  send(socket, &report, sizeof report, MSG_NOSIGNAL);
  return 0;
}

void KillDescendants() {
  for (bool any = true; any; std::this_thread::sleep_for(kReapEvery)) {
    any = false;
    for (const Descendant& process : Descendants())
      any = (kill(process.pid, SIGKILL) == 0 && process.state != 'Z') || any;
    while (waitpid(-1, nullptr, WNOHANG) > 0) {
    }
  }
}

}  // namespace kvd::kvctl
