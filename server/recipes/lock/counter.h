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

// A client of 0.2.0 only increments the counter. After an expiry it would restart at 1, or continue
// from an old value that an undo has brought back. Returns the counter if the batch is such a
// client's and its number is far behind the clock, and otherwise null.
const std::string* RestartedCounter(const v1::BatchRequest& batch, uint64_t now_ms);
// Raises the counter of such a batch to the cluster's time. Returns false if the number is recent
// by that clock.
absl::StatusOr<bool> SeedCounter(const Context& context, Transaction& t,
                                 const v1::BatchRequest& batch);
// Makes such a batch fail, so that its client reads the counter again. A retry still finds the
// result of an earlier attempt.
void PreventRestart(v1::BatchRequest* batch);
// Writes the counter. It expires, unless a store may be unable to prevent its restart.
void PutCounter(const Context& context, Transaction& t, const std::string& counter,
                uint64_t number);

}  // namespace kvd::served
