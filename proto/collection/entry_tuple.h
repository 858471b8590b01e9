// The part of FoundationDB's tuple encoding that index entries use: null, strings, doubles, small
// integers and booleans. See docs/internals/collections.md. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/collection/json.h"
#include "proto/types/key_range.h"

namespace kvd::collections {

inline constexpr char kPackedNull = '\0';

void PackString(std::string_view text, std::string* tuple);
// A number becomes two elements. Requires: the value is neither an object nor an array.
void PackScalar(const JsonValue& value, std::string* tuple);
// The range of all packed values that have the same JSON type as this one.
KeyRange RangeOfType(std::string_view packed);
// The range of all packed numbers whose nearest double is this one.
KeyRange RangeOfNearest(double nearest);

// The string, if the tuple has no other element.
std::optional<std::string> UnpackString(std::string_view tuple);
// For messages: ("age", 31.0, 0, "ann"). Nothing if the tuple is malformed or has other types.
std::optional<std::string> TupleText(std::string_view tuple);

}  // namespace kvd::collections
