// JSON values in files. Pure.
#pragma once

#include <map>
#include <optional>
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
// Checks the value, and gives its fields if it is an object. `nested`: also the fields of objects
// within it, named a.b.
absl::StatusOr<std::map<std::string, JsonField>> JsonFields(std::string_view value,
                                                            bool nested = false);
// Whether `text` is a valid JSON value, or could be continued to one.
bool IsJsonPrefix(std::string_view text);
// The name (a.b) of the longest array of objects in an object; empty: there is none. `text` may be
// cut off.
std::string FindWrappedArray(std::string_view text);
// The text of a JSON string; nothing if `value` is not one.
std::optional<std::string> JsonString(std::string_view value);

// A valid value on one line.
std::string JsonLine(std::string_view value);

}  // namespace kvd::files
