// An exponential back-off: the delay between the attempts of an operation that keeps failing.
#pragma once

#include <algorithm>
#include <cstdint>

#include "proto/foundation/runtime/random.h"
#include "proto/foundation/runtime/time.h"

namespace kvd {

struct Backoff {
  Duration first;
  Duration longest;

  // `first`, doubled for each earlier retry, up to `longest`.
  constexpr Duration Delay(uint32_t retries) const {
    Duration delay = first;
    for (; retries > 0 && delay > Duration::zero() && delay < longest; --retries) delay *= 2;
    return std::min(delay, longest);
  }
  // Between half and all of Delay, so that callers that failed together do not retry together.
  Duration JitteredDelay(uint32_t retries, Random* random) const {
    auto ticks = static_cast<uint64_t>(Delay(retries).count());
    return Duration(static_cast<int64_t>(random->Between(ticks / 2, ticks)));
  }
};

}  // namespace kvd
