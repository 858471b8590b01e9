// The counters in which built-in map functions report the JSON fields that they looked for. Only
// the coordinator sees all tasks, and so can detect a field that no row has. Pure.
#pragma once

#include <string>
#include <string_view>

namespace kvd::mapreduce {

// Each is followed by the field's name.
inline constexpr std::string_view kRowsWithField = "rows with ";
inline constexpr std::string_view kRowsWithoutField = "rows without ";

// Shortens the field's name, between characters, so that both counters fit in 64 bytes.
inline std::string FieldCounter(std::string_view kind, std::string_view field) {
  size_t size = 64 - kRowsWithoutField.size();
  while (size > 0 && size < field.size() && (field[size] & 0xc0) == 0x80) --size;
  return std::string(kind).append(field.substr(0, size));
}

}  // namespace kvd::mapreduce
