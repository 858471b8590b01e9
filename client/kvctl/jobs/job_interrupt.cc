#include "client/kvctl/jobs/job_interrupt.h"

#include <semaphore.h>
#include <unistd.h>

#include <utility>

namespace kvd::kvctl {
namespace {

// The state that the signal handler uses.
struct JobSignalState {
  char note[256] = {};
  size_t note_bytes = 0;
  bool on_terminal = false;
  std::atomic<bool> may_cancel = false;
  std::atomic<bool> cancel_requested = false;
  sem_t wake = {};
};
JobSignalState job_signal;

[[noreturn]] void ExitWithJobNote() {
  (void)!write(STDERR_FILENO, job_signal.note, job_signal.note_bytes);
  _exit(kInterruptedExitCode);
}

void OnJobSignal(int /*number*/, siginfo_t* info, void* /*context*/) {
  // The kernel is the sender of a typed Ctrl-C, even if the output is redirected.
  bool typed = job_signal.on_terminal || info->si_code == SI_KERNEL;
  if (!typed || !job_signal.may_cancel.exchange(false)) ExitWithJobNote();
  job_signal.cancel_requested = true;
  sem_post(&job_signal.wake);
}

}  // namespace

JobInterrupt::JobInterrupt(const std::string& note, std::function<bool()> cancel) {
  job_signal.note_bytes = ("\n" + note + "\n").copy(job_signal.note, sizeof(job_signal.note));
  job_signal.on_terminal = isatty(STDERR_FILENO) != 0;
  job_signal.may_cancel = cancel != nullptr;
  job_signal.cancel_requested = false;
  if (cancel) {
    sem_init(&job_signal.wake, 0, 0);
    canceller_ = std::thread([this, cancel = std::move(cancel)] {
      while (sem_wait(&job_signal.wake) != 0) {
      }
      cancelled_ = job_signal.cancel_requested.load();
      if (cancelled_ && !cancel()) ExitWithJobNote();
    });
  }
  struct sigaction action {};
  action.sa_sigaction = OnJobSignal;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  sigaction(SIGINT, &action, &before_);
}

JobInterrupt::~JobInterrupt() {
  sigaction(SIGINT, &before_, nullptr);
  if (!canceller_.joinable()) return;
  sem_post(&job_signal.wake);
  canceller_.join();
  sem_destroy(&job_signal.wake);
}

}  // namespace kvd::kvctl
