// Health problems of a standby, and of a primary's standbys. Pure.
#pragma once

#include <vector>

#include "kvd/v1/standby.pb.h"
#include "server/health/trouble_table.h"

namespace kvd::health {

std::vector<Trouble> TroublesOf(const v1::StandbyStatus& status);

}  // namespace kvd::health
