// Checks the requests of operators, and applies them to the record of a schedule. Pure.
#pragma once

#include <string>

#include "server/cluster/records/schedule_machine.h"

namespace kvd::node {

// The normalised target of a valid request; for a verification, the name as it is given.
// INVALID_ARGUMENT names field, value and limit.
absl::StatusOr<std::string> CheckScheduleChange(const v1::ChangeScheduleRequest& request,
                                                Timestamp now);

// Requires: the request is valid, and `record` has its target.
v1::ChangeScheduleResponse ApplyScheduleChange(const v1::ChangeScheduleRequest& request,
                                               Timestamp now, ScheduleRecord* record);

}  // namespace kvd::node
