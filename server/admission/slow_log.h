// The log of slow requests on one loop. No owner can use up its lines.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::admission {

struct Connection;

// The times that a request has waited.
struct Waits {
  // `timing` is a v1::RequestTiming.
  void Add(const auto& timing) {
    locks += std::chrono::microseconds(timing.locks_us());
    replication += std::chrono::microseconds(timing.replication_us());
    disk += std::chrono::microseconds(timing.disk_us());
  }

  Duration queue{};
  Duration locks{};
  Duration replication{};
  Duration disk{};
};

// The first bytes of a key. Every request keeps them until it ends, so they need no allocation.
class KeyStart {
 public:
  KeyStart() = default;
  explicit KeyStart(std::string_view key) : size_(static_cast<uint32_t>(key.size())) {
    key.copy(bytes_.data(), bytes_.size());
  }
  bool empty() const { return size_ == 0; }
  // Quoted, and followed by "..." if it is truncated.
  std::string Text() const;

 private:
  uint32_t size_ = 0;
  std::array<char, 44> bytes_ = {};
};

struct SlowRequest {
  std::string_view operation;
  KeyStart key;
  KeyStart end;  // of a range
  Duration took{};
  Waits waits;
  absl::StatusCode code = absl::StatusCode::kOk;
  uint64_t group = 0;  // 0: unknown
  uint64_t store = 0;
  std::string id = "-";
  std::string_view keyspace;  // of a request through etcd's API
};

class SlowLog {
 public:
  explicit SlowLog(Duration slow_after)
      : slow_after_(slow_after == Duration::zero() ? Duration::max() : slow_after) {}

  bool IsSlow(Duration took) const { return took > slow_after_; }
  void Add(const Connection& connection, const SlowRequest& request);
  void BeginSecond() { lines_ = 0; }

 private:
  const Duration slow_after_;
  int lines_ = 0;  // in this second
};

}  // namespace kvd::admission
