// The options of backup schedules, and their state, as text. Pure.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "kvd/v1/backups.pb.h"

namespace kvd::kvctl {

// A percentage, as in 10%.
absl::StatusOr<double> ParseDiskShare(const std::string& text);

std::string ScheduleText(const v1::BackupSchedule& schedule);
// `now` is a timestamp.
std::string ScheduleStatusText(const v1::BackupScheduleStatus& status, uint64_t now);

}  // namespace kvd::kvctl
