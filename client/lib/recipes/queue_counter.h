// The counter that numbers a queue's items.
#pragma once

#include <cstdint>
#include <string>

#include "kvd/client.h"

namespace kvd::recipes {

// The Unix time in microseconds.
uint64_t WallMicros();

// The value from which a missing counter counts. That is 0 for a new queue. If the retained history
// shows a deleted counter, an undo may bring back its items, so it is WallMicros().
absl::StatusOr<uint64_t> InitialCount(Client* client, const std::string& counter);

// Increments the counter, which begins at InitialCount, and returns its new value.
absl::StatusOr<int64_t> IncrementCounter(Client* client, const std::string& counter, int64_t step);

}  // namespace kvd::recipes
