// The first byte of each element of a packed tuple.
#pragma once

#include <cstdint>

namespace kvd::tuple {

enum TypeCode : uint8_t {
  kNull = 0x00,  // also terminates strings and nested tuples
  kBytes = 0x01,
  kText = 0x02,
  kNested = 0x05,
  kLongNegative = 0x0b,
  kZero = 0x14,  // plus or minus the length of an integer of up to 8 bytes
  kLongPositive = 0x1d,
  kFloat = 0x20,
  kDouble = 0x21,
  kFalse = 0x26,
  kTrue = 0x27,
  kUuid = 0x30,
  kVersionstamp = 0x33,
  kEscape = 0xff,  // follows a kNull that is not a terminator
};

}  // namespace kvd::tuple
