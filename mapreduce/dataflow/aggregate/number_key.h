// Keys of outputs that are sorted as numbers. Files are sorted by the bytes of their keys, so such
// a key has bytes in front that sort as its number does; who reads the file takes them away. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::mapreduce {

// Of a text that is a number; INVALID_ARGUMENT naming it if it is none.
absl::StatusOr<std::string> NumberKey(std::string_view text);

// The text that the key was made of; any other key as it is.
std::string_view ShownKey(std::string_view key);

}  // namespace kvd::mapreduce
