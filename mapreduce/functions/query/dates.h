// Dates and times in cells and in the literals of a query. Pure.
//
// Custom formats are parsed here because strptime and absl::ParseTime accept directives that they
// then ignore (%Z, %j, %V, %p beside %H), and supply 1970 for a missing year.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace kvd::mapreduce {

// A time without a zone is in UTC. Years are from 1000 to 9999.
class DateFormat {
 public:
  // ISO 8601.
  DateFormat() = default;
  // `text`: strptime's directives, epoch-ms, epoch-us or epoch-ns; empty: ISO 8601. `year`: of
  // dates whose format has none; 0: not given. INVALID_ARGUMENT names a directive that is unknown,
  // repeated, or meaningless without another one.
  static absl::StatusOr<DateFormat> Parse(const std::string& text, int year = 0);

  // INVALID_ARGUMENT has the reason, as a phrase that follows the cell in a message.
  absl::StatusOr<absl::Time> Read(std::string_view cell) const;
  // Reads a value that is compared with a date: in this format, or in ISO 8601, where a year, month
  // or week stands for its first instant. Refuses a text that has two different readings.
  absl::StatusOr<absl::Time> ReadOperand(std::string_view text) const;

  bool is_iso() const { return text_.empty(); }
  bool is_epoch() const { return units_per_second_ != 0; }

 private:
  absl::StatusOr<absl::Time> ReadEpoch(std::string_view cell) const;
  absl::Status Mismatch() const;

  std::string text_;
  std::string pattern_;  // `text_` with basic directives only: % and one character each
  int year_ = 0;
  int64_t units_per_second_ = 0;  // of an epoch format
};

}  // namespace kvd::mapreduce
