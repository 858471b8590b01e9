// Cancels a bulk change when the process is interrupted.
#pragma once

#include <atomic>
#include <vector>

#include "absl/status/status.h"

namespace kvd::kvctl {

// Replaces the handler `from` of SIGINT, SIGTERM and SIGHUP. Leaves other handlers, and ignored
// signals, as they are.
void ReplaceSignalHandlers(void (*from)(int), void (*to)(int));

// SIGINT, SIGTERM and, unless it is ignored as under nohup, SIGHUP.
std::vector<int> StopSignals();

// While it exists, SIGINT, SIGTERM and SIGHUP set a flag instead of terminating the process. A
// second signal terminates it at once. Signals that are ignored or have a handler are left as they
// are. One instance at a time.
class CancelOnSignal {
 public:
  CancelOnSignal();
  ~CancelOnSignal();
  CancelOnSignal(const CancelOnSignal&) = delete;
  CancelOnSignal& operator=(const CancelOnSignal&) = delete;

  // For BulkOptions::cancel.
  const std::atomic<bool>* flag() const;
  // If a signal has arrived, prints the outcome of the change and terminates the process.
  // `if_committed` describes the outcome OK.
  void ExitIfInterrupted(const absl::Status& outcome,
                         const char* if_committed = "the change has taken effect") const;
};

}  // namespace kvd::kvctl
