// Keeps background threads from delaying the loops, without privileges. Such a thread can hold a
// lock that a loop needs, so it keeps the normal weight, and sleeps between two units of work while
// the loops are short of CPU time. All functions are thread-safe.
#pragma once

#include "proto/foundation/runtime/time.h"

namespace kvd {

// The calling thread no longer preempts others when it wakes. On Linux 6.12 and later, a waking
// loop also preempts it at once.
void ScheduleAsBackground();

// How much the loops of this process need the CPU time of background work, from 0 to 1.
void SetCpuPressure(double pressure);
double CpuPressure();

// Call it between two units of background work, without holding a lock. It limits the thread to a
// share of one core, which falls from 1 to `floor` as the pressure rises.
void PaceBackground(double floor);

// The sleep of PaceBackground, for a thread that has used `cpu_time` within `elapsed`. Pure.
Duration BackgroundSleep(double pressure, double floor, Duration cpu_time, Duration elapsed);

}  // namespace kvd
