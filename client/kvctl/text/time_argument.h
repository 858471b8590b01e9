// Parses a point in time on the command line. Pure.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "proto/types/timestamp.h"

namespace kvd::kvctl {

struct TimeArgument {
  Timestamp timestamp;
  // False: the text named a millisecond, and `timestamp` is the last one in it.
  bool exact = false;
  bool relative = false;  // the text was a duration
};

struct TimeContext {
  absl::Time now;
  absl::TimeZone zone;  // of a time of day
  // Accepts numbers that are too small for a real timestamp, such as 0 for "now" and 1 for "from
  // the beginning". Otherwise they are taken for a duration without its unit.
  bool small_numbers = false;
};

// Accepts a timestamp, a time in RFC 3339, a time of day (14:02), a duration before now (5m), and
// "now". A time of day means its nearest occurrence. A time in the future is refused, because a
// watch would silently skip all changes until then. The error begins with `option`.
absl::StatusOr<TimeArgument> ParseTimeArgument(const std::string& option, const std::string& text,
                                               const TimeContext& context);

}  // namespace kvd::kvctl
