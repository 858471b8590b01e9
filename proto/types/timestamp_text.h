// Timestamps for people.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "proto/types/timestamp.h"

namespace kvd {

// The timestamp's millisecond in UTC, in the format of RFC 3339.
inline std::string TimeText(Timestamp timestamp) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(MillisOf(timestamp))),
                          absl::UTCTimeZone());
}

}  // namespace kvd
