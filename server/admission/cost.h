// The estimated cost of a request, by which it is admitted. A value.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvd::admission {

// Each owner has one queue for each class, so that a limit on one class delays no other.
enum class WorkClass : uint8_t {
  kContinuation,  // needs only a turn: further work of an admitted call, or a long poll
  kRenewal,       // of a lease; has a small limit of its own
  kRead,          // also administration
  kWrite,
};
inline constexpr size_t kWorkClasses = 4;

// Smaller messages need no reservation of working memory.
inline constexpr size_t kLargeMessageBytes = 64 << 10;

// About the memory that gRPC needs for an open call.
inline constexpr size_t kCallBytes = 16 << 10;

struct Cost {
  WorkClass work = WorkClass::kRead;
  size_t requests = 1;        // in puts of a small value
  size_t bytes = 0;           // of the request
  size_t memory = 0;          // working memory to reserve before the request starts
  bool reads_values = false;  // the response is estimated from the connection's previous ones
};

// A write is copied into the log entry, the log's batch and the messages to two followers.
inline Cost WriteCost(size_t requests, size_t bytes) {
  return {WorkClass::kWrite, requests, bytes, bytes < kLargeMessageBytes ? 0 : 4 * bytes};
}

}  // namespace kvd::admission
