// Whether all that a transaction has read was there at one instant of it, so that it need not be
// confirmed by a write. Pure.
#pragma once

#include <algorithm>
#include <limits>

#include "kvd/v1/kv.pb.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::client {

class SteadyReads {
 public:
  // A multi-get that asked to `tell_unchanged` was sent at `sent`, and answered at `now`.
  void Note(MonotonicTime sent, MonotonicTime now, const v1::MultiGetResponse& answer) {
    if (reads_++ == 0) began_ = sent;
    one_instant_ = reads_ == 1 && answer.one_instant();
    // Clocks of client and store may run apart by this share, as far as leases allow.
    constexpr int kShare = 8;
    Duration took = now - began_;
    auto unchanged = std::chrono::microseconds(
        std::min<uint64_t>(answer.unchanged_us(), std::numeric_limits<int64_t>::max() / 2000));
    // Then what was read was there when the transaction began.
    since_begin_ = since_begin_ && unchanged > took + took / kShare;
  }
  bool AtOneInstant() const { return one_instant_ || since_begin_; }

 private:
  int reads_ = 0;
  MonotonicTime began_;
  bool one_instant_ = false;
  bool since_begin_ = true;
};

}  // namespace kvd::client
