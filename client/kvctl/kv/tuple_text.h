// Tuples on the command line and in the output. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kvd/tuple.h"

namespace kvd::kvctl {

// The key as a text prefix and a tuple, such as users/("ann", 42). Nothing for a key of printable
// text, or one that does not end in a tuple.
std::optional<std::string> TupleKeyText(std::string_view key);
// For a line of text: TupleKeyText if `tuples` is set and it applies, otherwise the escaped key.
std::string KeyForLine(std::string_view key, bool tuples);
// For a JSON object: the member "key", and likewise "key_tuple".
std::string KeyForJson(std::string_view key, bool tuples);

// Parses a JSON array of null, booleans, strings, numbers and arrays.
absl::StatusOr<tuple::Tuple> ParseJsonTuple(const std::string& text);
// A JSON scalar, with the meaning that it has in a record. Other text is a string, unless it is an
// array, an object, a number beyond the range of a double, or begins like a JSON string.
absl::StatusOr<tuple::Element> ParseIndexValue(const std::string& text);

}  // namespace kvd::kvctl
