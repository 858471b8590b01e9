// Measures the waits of one request by their cause, for the log of slow requests. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "proto/foundation/runtime/time.h"
#include "proto/items/kv_operations.h"

namespace kvd::service {

class RequestWaits {
 public:
  enum Cause : uint8_t { kLocks, kReplication, kDisk, kCauses };

  void Begin(Cause cause, MonotonicTime now) {
    End(now);
    cause_ = cause;
    since_ = now;
  }
  // Does nothing unless a wait is in progress.
  void End(MonotonicTime now) {
    if (cause_) Add(*cause_, now - since_);
    cause_.reset();
  }
  void Add(Cause cause, Duration time) { micros_[cause] += time / std::chrono::microseconds(1); }
  // Adds the completed waits to those that the response already has.
  void AddTo(ResponseItem* response) const {
    v1::RequestTiming* timing = response->mutable_timing();
    timing->set_locks_us(timing->locks_us() + micros_[kLocks]);
    timing->set_replication_us(timing->replication_us() + micros_[kReplication]);
    timing->set_disk_us(timing->disk_us() + micros_[kDisk]);
  }

 private:
  std::array<uint64_t, kCauses> micros_ = {};
  std::optional<Cause> cause_;
  MonotonicTime since_;
};

}  // namespace kvd::service
