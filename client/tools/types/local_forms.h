// Numbers and times as spreadsheets write them, and their forms in a table. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::tables {

// 1234.50 for 1.234,50 if the mark is a comma. The other mark, a space or an apostrophe may
// separate groups of digits. Nothing if the cell is not such a number, or has a leading zero.
std::optional<std::string> StandardNumber(std::string_view cell, char decimal_mark);

// Only programs write these, so they mean NULL in a column of text too.
inline bool IsGeneratedMarker(std::string_view cell) {
  return cell == "NULL" || cell == "\\N" || cell == "#N/A";
}

// A format of strptime, such as %d.%m.%Y.
class TimeFormat {
 public:
  // INVALID_ARGUMENT if it lacks the year, the month or the day, or has an unsupported field.
  static absl::StatusOr<TimeFormat> Parse(const std::string& text);

  // The date or time in ISO 8601. Nothing if the cell does not have this format.
  std::optional<std::string> Standard(std::string_view cell) const;
  const std::string& text() const { return text_; }

 private:
  TimeFormat() = default;

  std::string text_;
  std::string input_;  // for absl::ParseTime
  const char* output_ = "";
};

}  // namespace kvd::tables
