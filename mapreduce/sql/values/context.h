// The environment of operations on values. Used by one thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "mapreduce/sql/values/arena.h"
#include "mapreduce/sql/values/value.h"

namespace kvd::sql {

struct Context {
  // Records the first error. Returns NULL, for the failing operation to return.
  Value Fail(std::string message) {
    if (error.empty()) error = std::move(message);
    return {};
  }
  bool failed() const { return !error.empty(); }

  Arena arena;                                // for the bytes of results
  absl::TimeZone zone = absl::UTCTimeZone();  // the query's
  int64_t now = 0;                            // the query's timestamp, as a timestamptz
  std::string error;                          // worded as in PostgreSQL, and naming the value
  std::vector<absl::TimeZone>* used_zones = nullptr;  // see NoteZone; may be null
};

}  // namespace kvd::sql
