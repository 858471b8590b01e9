// The text of kvctl standby status. Pure.
#pragma once

#include <string>

#include "kvd/v1/standby.pb.h"

namespace kvd::kvctl {

std::string StandbyStateText(const v1::StandbyStatus& status);
std::string StandbyStatusText(const v1::StandbyStatus& status);

}  // namespace kvd::kvctl
