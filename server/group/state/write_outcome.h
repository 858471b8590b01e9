// What becomes of the operations of a write. Values.
#pragma once

#include <cstdint>

namespace kvd::shard {

struct OperationResult {
  bool existed = false;  // kDelete, kSetTtl, kExtendTtl
  int64_t counter = 0;   // kIncrement
  uint64_t length = 0;   // kAppend

  bool operator==(const OperationResult&) const = default;
};

// Why an operation refuses its write, which then changes nothing at all.
enum class WriteFailure : uint8_t {
  kNone = 0,
  kNotANumber = 1,
  kOverflow = 2,
  kTooLarge = 3,
  kTtlTooLong = 4,
};

}  // namespace kvd::shard
