// A JSON parser (RFC 8259) that keeps the text of each value, so that a patch changes no digit of
// the other members. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kvd::collections {

inline constexpr int kJsonLevelsMax = 100;

// A value within a Json document. The values that it contains follow it in memory.
struct JsonValue {
  bool is_object() const { return text[0] == '{'; }
  bool is_array() const { return text[0] == '['; }
  bool is_string() const { return text[0] == '"'; }
  bool is_null() const { return text[0] == 'n'; }
  bool is_boolean() const { return text[0] == 't' || text[0] == 'f'; }

  // The members of an object, or the elements of an array.
  std::vector<const JsonValue*> Children() const;
  // The last member with this name. Null if there is none, or if this is not an object.
  const JsonValue* Member(std::string_view name) const;

  std::string_view quoted_name;  // of a member; otherwise empty
  std::string_view text;
  size_t values = 1;  // this one, and those that it contains
};

class Json {
 public:
  // `text` must outlive the result. INVALID_ARGUMENT also for more than kJsonLevelsMax levels,
  // invalid UTF-8, an unpaired surrogate, and a number beyond the range of doubles.
  static absl::StatusOr<Json> Parse(std::string_view text);

  const JsonValue& root() const { return values_.front(); }

 private:
  std::vector<JsonValue> values_;
};

// Requires: `quoted` is a string or a name of a parsed document.
std::string Unquote(std::string_view quoted);
// Requires: `text` is valid UTF-8.
std::string Quote(std::string_view text);

// Applies a JSON merge patch (RFC 7396). Members keep their order, and new ones follow them.
std::string MergePatch(const JsonValue& target, const JsonValue& patch);

}  // namespace kvd::collections
