// Numbers in shuffle files. The bytes depend only on the value, not on its scale. Pure.
//
//   narrow = varint of magnitude << 2 | negative << 1 | fraction
//   wide   = 0x80 0x00, negative (1 B), power (signed varint), count (varint), limbs (4 B each)
//
// A narrow number is in units of 1 if `fraction` is 0, and of 1e-9 otherwise. The magnitude of a
// negative one is its complement. A wide number is the sum of limb[i] * 1e9^(power + i), and its
// first and last limbs are not zero.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "mapreduce/dataflow/aggregate/number.h"

namespace kvd::mapreduce {

// Whether the number has at most nine decimal places and is below 4.2e28 in magnitude. Stores of
// cluster version 1 can read only these.
bool HasNarrowForm(const sql::Value& number);

// Appends the narrow form if there is one, and otherwise the wide form.
void EncodeNumber(const sql::Value& number, std::string* out);
// Requires: the number is not zero.
void EncodeWideNumber(const sql::Value& number, std::string* out);
// Removes either form from the front of `in`. Nothing if it is malformed.
std::optional<OwnedNumeric> DecodeNumber(std::string_view* in);

}  // namespace kvd::mapreduce
