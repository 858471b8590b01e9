#include "server/daemon/program/program.h"

#include <pthread.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <iostream>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/standard_streams.h"
#include "proto/foundation/tls/openssl_lifetime.h"
#include "server/daemon/config/flags.h"
#include "server/daemon/diagnostics/crash_report.h"
#include "server/daemon/identity/found_cluster.h"
#include "server/daemon/server.h"
#include "server/daemon/service_manager.h"
#include "server/demo/demo.h"

namespace kvd::server {
namespace {

void ReopenLog(int argc, char** argv, LogOptions* log) {
  auto flags = ParseFlags(argc, argv);
  if (flags.ok()) *log = flags->log;
  absl::Status status = SetUpLogging(*log);
  status.Update(flags.status());
  if (!status.ok()) return spdlog::error("SIGHUP: {}", std::string(status.message()));
  spdlog::info("SIGHUP: reopened the log, level={}; other flags need a restart", log->level);
}

// Returns when the process is told to end. A terminal that closes sends SIGHUP, and tools that
// rotate logs send it or SIGUSR1: these do not end a store.
void AwaitEnd(const sigset_t& signals, Server* server, const std::function<void()>& on_hangup) {
  constexpr timespec kSecond = {1, 0};
  bool warned = false;
  while (true) {
    // READY is repeated: systemd would wait for ever after one message that is lost.
    absl::Status sent;
    if (!server->IsStalled()) sent = NotifyServiceManager("READY=1\nWATCHDOG=1");
    if (!sent.ok() && !std::exchange(warned, true))
      spdlog::warn("cannot notify the service manager: {}", std::string(sent.message()));
    int signal = sigtimedwait(&signals, nullptr, &kSecond);
    if (signal == SIGTERM || signal == SIGINT || signal == SIGQUIT)
      return spdlog::info("stopping signal={}", signal);
    if (signal == SIGHUP) {
      on_hangup();
    } else if (signal > 0) {
      spdlog::warn("signal {} ({}) is ignored; use SIGTERM to stop the store", signal,
                   strsignal(signal));
    }
    server->Reload();
  }
}

// The same program with the same flags in this process, whatever its file is called by now. All of
// its threads end here, and nothing stays open.
void StartAnew(char** argv) {
  (void)close_range(3, ~0U, CLOSE_RANGE_CLOEXEC);
  execv("/proc/self/exe", argv);
}

// glibc derives the default from `ulimit -s`, and uses only 2 MiB if that is unlimited. The size
// limits of statements and requests bound the depth of their parsers, and assume this stack.
void SetThreadStackSize() {
  constexpr size_t kStackBytes = 8 << 20;
  pthread_attr_t attributes;
  KVD_CHECK(pthread_attr_init(&attributes) == 0);
  KVD_CHECK(pthread_attr_setstacksize(&attributes, kStackBytes) == 0);
  KVD_CHECK(pthread_setattr_default_np(&attributes) == 0);
  pthread_attr_destroy(&attributes);
}

// These libraries read a file at their first use, which would be on a loop.
void LoadLibraryFiles() {
  (void)absl::LocalTimeZone();
  tzset();
  OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, nullptr);
}

int Found(const ServerOptions& options) {
  auto cluster = FoundCluster(options);
  FlushLog();
  if (!cluster.ok()) {
    std::cerr << "kvd: " << cluster.status().message() << "\n";
    return 1;
  }
  std::cout << "initialised cluster " << *cluster << " in " << options.data_dir
            << ": start this store with --join, like the other stores\n"
            << std::flush;
  return 0;
}

// Returns the exit code.
int RunStore(int argc, char** argv, Flags* flags) {
  for (const std::string& warning : flags->warnings) spdlog::warn("{}", warning);
  ServerOptions& options = flags->server;
  if (flags->found) return Found(options);
  LogGrpcMessages();
  InstallCrashReport();
  LoadLibraryFiles();

  // Debian builds Abseil with its search for lock cycles: 2 % of the CPU time, all of it in gRPC.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  // Before any thread starts, so that only AwaitEnd sees them.
  sigset_t signals;
  sigemptyset(&signals);
  for (int signal : {SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2, SIGALRM})
    sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  // What they tell is an error of the call as well, which is handled where it is made.
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);

  options.start_anew = [argv] { StartAnew(argv); };
  auto server = Server::Start(options);
  if (absl::IsCancelled(server.status())) {
    spdlog::info("stopping: {}", std::string(server.status().message()));
    return 0;
  }
  if (!server.ok()) {
    if (!flags->log.file.empty()) spdlog::critical("{}", std::string(server.status().message()));
    FlushLog();
    // The write may block, so a signal must be able to end the process.
    pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
    std::cerr << "kvd: " << server.status().message() << "\n";
    return server.status().code() == absl::StatusCode::kInvalidArgument ? 2 : 1;
  }
  AwaitEnd(signals, server->get(), [&] { ReopenLog(argc, argv, &flags->log); });
  (void)NotifyServiceManager("STOPPING=1");
  (*server)->Stop();
  return 0;
}

}  // namespace

int RunProgram(int argc, char** argv) {
  SetThreadStackSize();
  ReserveStandardStreams();
  tls::DisableOpenSslCleanup();
  if (argc > 1 && std::strcmp(argv[1], "demo") == 0) return demo::RunDemo({argv + 2, argv + argc});
  auto flags = ParseFlags(argc, argv);
  if (!flags.ok()) {
    std::cerr << "kvd: " << flags.status().message() << "\nRun kvd --help for the flags.\n";
    return 2;
  }
  if (!flags->text.empty()) {
    std::cout << flags->text;
    return 0;
  }
  // Data and logs are readable by their owner alone.
  umask(S_IRWXG | S_IRWXO);
  if (absl::Status logs = SetUpLogging(flags->log); !logs.ok()) {
    std::cerr << "kvd: " << logs.message() << "\n";
    return 1;
  }
  int exit_code = RunStore(argc, argv, &*flags);
  // exit() may wait for the file that the log's thread is blocked on.
  if (!FlushLog()) _exit(exit_code);
  return exit_code;
}

}  // namespace kvd::server
