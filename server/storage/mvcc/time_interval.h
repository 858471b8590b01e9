// The timestamps in (after, upto]. A value type.
#pragma once

#include "proto/types/timestamp.h"

namespace kvd {

struct TimeInterval {
  Timestamp after;
  Timestamp upto;

  bool Contains(Timestamp timestamp) const { return timestamp > after && timestamp <= upto; }
  bool empty() const { return upto <= after; }
  bool operator==(const TimeInterval&) const = default;
};

}  // namespace kvd
