#include "client/kvctl/common/cancel_on_signal.h"

#include <csignal>
#include <iostream>

#include "kvd/client.h"

namespace kvd::kvctl {
namespace {

std::atomic<bool> signal_arrived = false;
std::atomic<int> received_signal = 0;

void NoteSignal(int number) {
  received_signal = number;
  signal_arrived = true;
  ReplaceSignalHandlers(NoteSignal, SIG_DFL);
}

}  // namespace

void ReplaceSignalHandlers(void (*from)(int), void (*to)(int)) {
  for (int number : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction current = {};
    if (sigaction(number, nullptr, &current) == 0 && current.sa_handler == from)
      (void)std::signal(number, to);
  }
}

std::vector<int> StopSignals() {
  struct sigaction hangup = {};
  if (sigaction(SIGHUP, nullptr, &hangup) == 0 && hangup.sa_handler == SIG_IGN)
    return {SIGINT, SIGTERM};
  return {SIGINT, SIGTERM, SIGHUP};
}

CancelOnSignal::CancelOnSignal() { ReplaceSignalHandlers(SIG_DFL, NoteSignal); }

CancelOnSignal::~CancelOnSignal() {
  ReplaceSignalHandlers(NoteSignal, SIG_DFL);
  if (signal_arrived) (void)std::raise(received_signal);
}

const std::atomic<bool>* CancelOnSignal::flag() const { return &signal_arrived; }

void CancelOnSignal::ExitIfInterrupted(const absl::Status& outcome,
                                       const char* if_committed) const {
  if (!signal_arrived) return;
  std::cerr << "\nkvctl: interrupted";
  if (outcome.ok()) {
    std::cerr << " after the commit: " << if_committed << "\n";
  } else if (absl::IsCancelled(outcome) && !IsOutcomeUnknown(outcome)) {
    std::cerr << "; nothing was changed\n";
  } else {
    std::cerr << ": " << outcome.message() << "\n";
  }
  (void)std::raise(received_signal);
}

}  // namespace kvd::kvctl
