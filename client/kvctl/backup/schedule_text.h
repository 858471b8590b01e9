// The options of backup schedules, and their state, as text. Pure.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "kvd/v1/backups.pb.h"

namespace kvd::kvctl {

// Whole seconds from 1 on, as in 30s or 14d; 0 for the word `zero`, unless that is empty. Errors
// begin with `option`.
absl::StatusOr<uint64_t> ParseInterval(const std::string& option, const std::string& text,
                                       const std::string& zero);
// Bytes per second, as in 32MiB or 50MB/s; 0 for "unlimited".
absl::StatusOr<uint64_t> ParseRate(const std::string& text);
// A percentage, as in 10%.
absl::StatusOr<double> ParseDiskShare(const std::string& text);

std::string ScheduleText(const v1::BackupSchedule& schedule);
// `now` is a timestamp.
std::string ScheduleStatusText(const v1::BackupScheduleStatus& status, uint64_t now);

}  // namespace kvd::kvctl
