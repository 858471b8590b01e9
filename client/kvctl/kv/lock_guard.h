// The guard: a process between `kvctl lock`, or `kvctl queue run`, and its command that terminates
// the command, and all its descendants, when the lock or the claim is lost. It is a process of its
// own so that it also does that when kvctl is killed or stopped.
//
// kvctl sends GuardOrders on a socket, and the guard sends one GuardReport before it exits.
#pragma once

#include <cstdint>

namespace kvd::kvctl {

// argv[0] with which kvctl runs as a guard. Then follow the socket's descriptor, the grace period
// in milliseconds, and the command.
inline constexpr char kLockGuardName[] = "kvd-lock-guard";

struct GuardOrder {
  int64_t held_until =
      0;               // ticks of the steady clock; the lock is lost then. Only without `signal`
  int64_t signal = 0;  // to be sent to the command and its descendants
};

struct GuardReport {
  int32_t wait_status = 0;  // of the command
  int32_t exec_error = 0;   // errno; 0: the command was started
  int32_t lost = 0;         // 1: the command was terminated because the lock was lost
};

// The guard's main function.
int RunLockGuard(char** argv);

// Sends SIGKILL to all descendants of this process, and reaps them.
void KillDescendants();

}  // namespace kvd::kvctl
