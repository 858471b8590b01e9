// Health problems of backup schedules. Pure.
#pragma once

#include <vector>

#include "kvd/v1/backups.pb.h"
#include "server/health/trouble_table.h"

namespace kvd::health {

// `stall_s` is the setting background-stall-s.
std::vector<Trouble> TroublesOf(const v1::ListSchedulesResponse& schedules, uint64_t stall_s);

}  // namespace kvd::health
