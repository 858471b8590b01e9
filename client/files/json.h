// JSON values in files. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::files {

// Finds where a value ends, without checking it.
class JsonEnd {
 public:
  // `text` begins with the value, and may grow from call to call. Gives its size; 0: it goes on.
  size_t Find(std::string_view text);

 private:
  size_t at_ = 0;
  size_t depth_ = 0;
  bool in_string_ = false;
};

struct JsonField {
  std::string text;  // empty for null, an object or an array
  bool is_string = false;
};
// Checks the value, and gives its fields if it is an object.
absl::StatusOr<std::map<std::string, JsonField>> JsonFields(std::string_view value);

// A valid value on one line.
std::string JsonLine(std::string_view value);

}  // namespace kvd::files
