// Observes one thread from another one: its CPU time, its scheduling state and its stack.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <csignal>
#include <ctime>
#include <optional>

#include "proto/foundation/runtime/time.h"
#include "server/daemon/diagnostics/stack_trace.h"

namespace kvd::server {

class ThreadProbe {
 public:
  // Makes the calling thread the observed one. The probe must outlive that thread.
  void Attach();

  // The remaining functions are for one observer, while the observed thread is alive.
  bool attached() const { return id_ != 0; }
  Duration CpuTime() const;
  // The time for which the thread was runnable but had no CPU; zero if the kernel does not count
  // it. Any thread may call it.
  Duration RunQueueTime() const;
  // The letter of proc(5): R is running or runnable, S sleeping, D waiting for I/O. 0 if unknown.
  char State() const;
  // Sends the thread a signal, whose handler records the stack without a lock or an allocation. A
  // thread in state D runs the handler when its system call returns.
  void RequestStack();
  // The stack of the latest request; nothing while the handler has not run.
  std::optional<StackTrace> RequestedStack() const;

 private:
  enum class Request : uint8_t { kNone, kSent, kRecorded };

  static void RecordStack(int signal, siginfo_t* info, void* context);

  clockid_t cpu_clock_{};  // set before id_
  std::atomic<pid_t> id_{0};
  std::atomic<Request> request_{Request::kNone};
  StackTrace stack_;  // belongs to the observed thread while request_ is kSent
};

}  // namespace kvd::server
