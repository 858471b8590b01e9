// Runs another program while kvctl holds a lock or a work item. See lock_guard.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/kvctl/kv/lock_guard.h"
#include "client/lib/kv/kept_lease.h"

namespace kvd::kvctl {

// The descriptor `input` becomes the program's standard input. If the lease is lost, the program
// gets SIGTERM, and SIGKILL after `grace_ms`. Throws a Failure if it cannot be started (exit code
// 127), or the guard was killed.
GuardReport RunGuarded(const std::vector<std::string>& words, uint64_t grace_ms, int input,
                       const client::KeptLease& lease);

// As a shell reports how its command has ended.
int ExitCodeOf(const GuardReport& report);

// After Ctrl-C, bash stops a script only if the signal has killed the script's child.
void ExitIfKilledByCtrlC(const GuardReport& report);

}  // namespace kvd::kvctl
