// The normalised text of jsonb values. Pure.
//
// Members are ordered by the length and then the bytes of their keys, a space follows each comma
// and colon, numbers have no exponent, and strings have only the necessary escapes. The functions
// that take a normalised text never read beyond it, whatever its bytes are.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

// Of nested arrays and objects.
inline constexpr int kJsonDepthMax = 256;

// Validates and normalises any JSON text.
Value ParseJson(std::string_view text, Context& context);

enum class JsonKind : uint8_t { kNull, kBoolean, kNumber, kString, kArray, kObject };

JsonKind KindOfJson(std::string_view json);
// As jsonb_typeof returns it.
std::string_view JsonKindName(JsonKind kind);

// Iterates over the elements of an array or the members of an object.
class JsonCursor {
 public:
  // Requires: an array or an object.
  explicit JsonCursor(std::string_view json);

  // Advances to the first or next item. Returns false at the end.
  bool Next();
  // A JSON string with its quotes. Empty in an array.
  std::string_view key() const { return key_; }
  std::string_view value() const { return value_; }

 private:
  std::string_view TakeItem();

  std::string_view rest_;
  std::string_view key_;
  std::string_view value_;
  bool is_object_;
};

// Appends `text` as a normalised JSON string.
void AppendJsonString(std::string_view text, std::string* out);
// Like the operator ->>: the contents of a string, NULL for null, and otherwise `json` itself.
Value JsonAsText(std::string_view json, Arena& arena);
// A text that is the same for equal values: its numbers have no trailing fractional zeros.
std::string CanonicalJson(std::string_view json);

}  // namespace kvd::sql
