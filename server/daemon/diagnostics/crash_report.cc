#include "server/daemon/diagnostics/crash_report.h"

#include <spdlog/spdlog.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <ctime>

#include "proto/foundation/base/check_handler.h"
#include "proto/foundation/version/version.h"
#include "server/daemon/diagnostics/stack_trace.h"
#include "server/daemon/monitoring/logging.h"

namespace kvd::server {
namespace {

struct FatalSignal {
  int number;
  const char* name;
};
constexpr FatalSignal kFatalSignals[] = {{SIGABRT, "SIGABRT"},
                                         {SIGSEGV, "SIGSEGV"},
                                         {SIGBUS, "SIGBUS"},
                                         {SIGFPE, "SIGFPE"},
                                         {SIGILL, "SIGILL"}};
constexpr time_t kReportSeconds = 3;

// Aborts the process if the report blocks: on standard error, or on a lock that the failing thread
// holds. SIGALRM cannot do this, because the daemon ignores it.
timer_t report_timer;
bool has_report_timer = false;

void LimitReport(time_t seconds) {
  itimerspec limit{.it_interval = {}, .it_value = {seconds, 0}};
  if (has_report_timer) timer_settime(report_timer, 0, &limit, nullptr);
}

void WriteToStandardError(const char* line) { (void)!write(STDERR_FILENO, line, strlen(line)); }

void WriteCrashReport(int signal, void* context) {
  const char* signal_name = "";
  for (const FatalSignal& known : kFatalSignals) {
    if (known.number == signal) signal_name = known.name;
  }
  char thread[17] = {};
  prctl(PR_GET_NAME, thread);
  char line[StackTrace::kFrameTextBytes + 16];
  std::snprintf(line, sizeof line, "*** kvd %s (%s) received %s in thread \"%s\"\n",
                kProgramVersion, kProgramCommit, signal_name, thread);
  WriteToStandardError(line);
  StackTrace trace = StackTrace::OfInterrupted(context);
  for (size_t i = 0; i < trace.size(); ++i) {
    char frame[StackTrace::kFrameTextBytes];
    std::snprintf(line, sizeof line, "    #%zu %s\n", i, trace.Describe(i, frame).data());
    WriteToStandardError(line);
  }
}

void OnCrash(int signal, siginfo_t* /*info*/, void* context) {
  static std::atomic<bool> reporting = false;
  // The first thread ends the process after its report.
  while (reporting.exchange(true)) pause();
  std::signal(SIGABRT, SIG_DFL);
  LimitReport(kReportSeconds);
  WriteCrashReport(signal, context);
  // This is not safe in a signal handler, so it comes last, under the time limit.
  FlushLog();
  LimitReport(0);
  std::signal(signal, SIG_DFL);
  raise(signal);
}

void LogFailedCheck(const std::string& message) {
  spdlog::critical("{}", message);
  FlushLog();
}

}  // namespace

void InstallCrashReport() {
  StackTrace::Prepare();
  SetCheckHandler(LogFailedCheck);
  sigevent abort_event{};
  abort_event.sigev_notify = SIGEV_SIGNAL;
  abort_event.sigev_signo = SIGABRT;
  has_report_timer = timer_create(CLOCK_MONOTONIC, &abort_event, &report_timer) == 0;
  struct sigaction action = {};
  action.sa_sigaction = OnCrash;
  // The timer's SIGABRT must not be blocked while the handler runs.
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
  for (const FatalSignal& fatal : kFatalSignals) {
    struct sigaction before = {};
    if (sigaction(fatal.number, nullptr, &before) == 0 && before.sa_handler == SIG_DFL)
      sigaction(fatal.number, &action, nullptr);
  }
}

}  // namespace kvd::server
