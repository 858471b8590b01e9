// The counter that numbers the places of a lock.
#pragma once

#include <cstdint>
#include <string>

#include "server/recipes/base/transaction.h"

namespace kvd::served {

// The lowest number that may be issued at a timestamp: the cluster's time in microseconds, with the
// timestamp's counter in place of the fraction of a millisecond. It has 16 digits, and is exact as
// a double, until the year 2255.
uint64_t NumberAt(uint64_t timestamp);

// A client of 0.2.0 restarts a missing counter at 1, which would put it ahead of the holders.
// Returns the counter if the batch does that, and otherwise null.
const std::string* RestartedCounter(const v1::BatchRequest& batch);
// Creates a missing counter at the cluster's time.
absl::Status SeedCounter(const Context& context, Transaction& t, const std::string& counter);
// Makes such a batch fail, so that its client reads the counter again. A retry still finds the
// result of an earlier attempt.
void PreventRestart(v1::BatchRequest* batch);
// Writes the counter. It expires, unless a store may be unable to prevent its restart.
void PutCounter(const Context& context, Transaction& t, const std::string& counter,
                uint64_t number);

}  // namespace kvd::served
