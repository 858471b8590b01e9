// What a group asks before it refuses a timestamp that lies ahead of its own clock: another group
// may have issued it. The store provides it. Lives on the group's loop.
#pragma once

#include <cstdint>
#include <functional>

#include "absl/status/status.h"
#include "proto/types/timestamp.h"

namespace kvd::shard {

class ClusterClock {
 public:
  virtual ~ClusterClock() = default;
  // At or above the highest timestamp that any group is known to have issued.
  virtual Timestamp Issued() const = 0;
  // By how many milliseconds a client's timestamp may be ahead of the cluster's clock, issued or
  // not.
  virtual uint64_t AheadMillisMax() const = 0;
  // Asks the other stores, then calls back, perhaps at once. OK: Issued() is at or above all that
  // was issued before the call. UNAVAILABLE: too few stores answered to tell.
  virtual void Ask(std::function<void(absl::Status)> done) = 0;
};

// Unless the cluster is set to something else.
inline constexpr uint64_t kClientAheadMillisDefault = 500;

}  // namespace kvd::shard
