// Classifies the cells of CSV and the fields of JSON by the narrowest type that holds them. Pure.
//
// The forms are stricter than those of sql::ParseValue, which accepts every text of a kind as that
// kind's type, and as each type that WiderType derives from it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kvd::tables {

enum class CellKind : uint8_t {
  kNull,
  kBoolean,
  kInteger,
  kDecimal,
  kNonFinite,  // NaN or an infinity
  kDate,
  kTimestamp,
  kTimestampTz,
  kText,
  kJson,  // an object, an array, or a number that is too long for the other types
};
inline constexpr size_t kCellKinds = 10;

// As sql::TypeName. Requires: not kNull.
std::string TypeOfKind(CellKind kind);

// An empty cell is NULL. A number with a leading zero or + is text, because it may be a postcode or
// a phone number. Dates and times are those of ISO 8601.
CellKind ClassifyCell(std::string_view cell);
// A date, a time or text.
CellKind ClassifyJsonString(std::string_view contents);

struct JsonMember {
  std::string name;
  CellKind kind = CellKind::kNull;
  std::string text;  // for messages
};
struct JsonRow {
  bool is_object = false;
  std::vector<JsonMember> members;  // at the top level, in their order
};
// False if the text is not valid JSON.
bool ClassifyJson(std::string_view text, JsonRow* row);

}  // namespace kvd::tables
