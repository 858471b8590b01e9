// Checks the size of JSON in a request body before Protobuf parses it. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace kvd::service {

// Objects, arrays and their members in one body. Parsed, each takes far more memory than its text.
inline constexpr size_t kJsonValuesMax = 100'000;
// Protobuf does not limit the nesting of arrays, and takes minutes for 40,000 levels.
inline constexpr size_t kJsonDepthMax = 64;

// Cuts a body into the JSON objects that follow each other in it. It follows only strings and
// brackets: the parser checks the rest.
struct JsonObjects {
  std::vector<std::string_view> objects;
  // INVALID_ARGUMENT: why the text behind them is no object. RESOURCE_EXHAUSTED: a limit above.
  absl::Status rest;
  bool incomplete = false;  // that text is the start of an object
};
JsonObjects SplitObjects(std::string_view body);

}  // namespace kvd::service
