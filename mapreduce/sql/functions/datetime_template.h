// The templates of to_char, to_date and to_timestamp. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/functions/characters.h"

namespace kvd::sql {

inline constexpr std::string_view kMonthNames[] = {"january",   "february", "march",    "april",
                                                   "may",       "june",     "july",     "august",
                                                   "september", "october",  "november", "december"};
inline constexpr std::string_view kWeekdayNames[] = {"monday", "tuesday",  "wednesday", "thursday",
                                                     "friday", "saturday", "sunday"};

enum class TemplateField : uint8_t {
  kLiteral,    // a character that to_date matches with any character
  kSeparator,  // a space or punctuation, which the input of to_date may omit
  kYear,
  kShortYear,
  kMonth,
  kDay,
  kHour24,
  kHour12,
  kMinute,
  kSecond,
  kMillisecond,
  kMicrosecond,
  kZoneMinute,
  kZoneHour,
  kMonthName,
  kWeekdayName,
  kMeridiem,
  // The remaining fields are only for to_char.
  kZoneName,
  kZoneOffset,
  kQuarter,
  kDayOfYear,
  kWeekday,
  kIsoWeekday,
  kWeekOfMonth,
  kWeekOfYear,
  kIsoWeek,
  kIsoYear,
  kSecondOfDay,
};

struct TemplateItem {
  std::string_view text;  // as written: a pattern, or one character
  TemplateField field = TemplateField::kLiteral;
  int width = 0;       // in digits or letters
  bool padded = true;  // false after FM

  // Of a name.
  LetterCase letter_case() const;
};

struct DatetimeTemplate {
  // `text` must outlive the object. A letter outside quotes must be part of a known pattern.
  DatetimeTemplate(std::string_view text, std::string_view /*unused*/);

  std::vector<TemplateItem> items;
  std::string error;  // empty if the template is valid
};

}  // namespace kvd::sql
