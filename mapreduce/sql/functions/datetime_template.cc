#include "mapreduce/sql/functions/datetime_template.h"

#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

constexpr size_t kTemplateBytesMax = 1024;

// A pattern precedes those that are its prefixes.
constexpr TemplateItem kTemplatePatterns[] = {{"YYYY", TemplateField::kYear, 4},
                                              {"YY", TemplateField::kShortYear, 2},
                                              {"MONTH", TemplateField::kMonthName, 9},
                                              {"Month", TemplateField::kMonthName, 9},
                                              {"MON", TemplateField::kMonthName, 3},
                                              {"Mon", TemplateField::kMonthName, 3},
                                              {"DAY", TemplateField::kWeekdayName, 9},
                                              {"Day", TemplateField::kWeekdayName, 9},
                                              {"DY", TemplateField::kWeekdayName, 3},
                                              {"Dy", TemplateField::kWeekdayName, 3},
                                              {"MM", TemplateField::kMonth, 2},
                                              {"DDD", TemplateField::kDayOfYear, 3},
                                              {"DD", TemplateField::kDay, 2},
                                              {"D", TemplateField::kWeekday, 1},
                                              {"HH24", TemplateField::kHour24, 2},
                                              {"HH12", TemplateField::kHour12, 2},
                                              {"HH", TemplateField::kHour12, 2},
                                              {"MI", TemplateField::kMinute, 2},
                                              {"SSSSS", TemplateField::kSecondOfDay, 1},
                                              {"SSSS", TemplateField::kSecondOfDay, 1},
                                              {"SS", TemplateField::kSecond, 2},
                                              {"MS", TemplateField::kMillisecond, 3},
                                              {"US", TemplateField::kMicrosecond, 6},
                                              {"AM", TemplateField::kMeridiem, 2},
                                              {"PM", TemplateField::kMeridiem, 2},
                                              {"TZH", TemplateField::kZoneHour, 2},
                                              {"TZM", TemplateField::kZoneMinute, 2},
                                              {"TZ", TemplateField::kZoneName},
                                              {"OF", TemplateField::kZoneOffset, 2},
                                              {"Q", TemplateField::kQuarter, 1},
                                              {"WW", TemplateField::kWeekOfYear, 2},
                                              {"W", TemplateField::kWeekOfMonth, 1},
                                              {"IW", TemplateField::kIsoWeek, 2},
                                              {"IYYY", TemplateField::kIsoYear, 4},
                                              {"ID", TemplateField::kIsoWeekday, 1}};

// A pattern may also be written in lower case.
bool BeginsWithPattern(std::string_view text, std::string_view pattern) {
  return text.starts_with(pattern) || text.starts_with(AsciiLowered(pattern));
}

// Null if there is none.
const TemplateItem* FindTemplatePattern(std::string_view text) {
  if (BeginsWithPattern(text, "IDDD")) return nullptr;  // would be read as ID and DD
  for (const TemplateItem& pattern : kTemplatePatterns) {
    if (BeginsWithPattern(text, pattern.text)) return &pattern;
  }
  return nullptr;
}

}  // namespace

LetterCase TemplateItem::letter_case() const {
  if (text[0] >= 'a') return LetterCase::kLower;
  return text[1] >= 'a' ? LetterCase::kCapitalized : LetterCase::kUpper;
}

DatetimeTemplate::DatetimeTemplate(std::string_view text, std::string_view /*unused*/) {
  if (text.size() > kTemplateBytesMax) {
    error = "the date/time template has " + std::to_string(text.size()) +
            " bytes, and the limit is " + std::to_string(kTemplateBytesMax);
    return;
  }
  bool quoted = false;
  for (Scanner in{text}; !in.done();) {
    if (in.Take('"')) {
      quoted = !quoted;
    } else if (quoted || !IsAsciiLetter(in.peek())) {
      if (quoted ? in.rest.size() > 1 : in.rest.starts_with("\\\"")) in.Take('\\');
      bool separates = !quoted && !IsAsciiDigit(in.peek()) && (in.peek() & 0x80) == 0;
      items.push_back({TakeCharacter(&in.rest),
                       separates ? TemplateField::kSeparator : TemplateField::kLiteral});
    } else {
      bool padded = !BeginsWithPattern(in.rest, "FM");
      std::string_view rest = in.rest.substr(padded ? 0 : 2);
      const TemplateItem* pattern = FindTemplatePattern(rest);
      if (pattern == nullptr) {
        error = "unsupported pattern at " + Printable(in.rest) + " in the date/time template " +
                Printable(text) + " (literal text needs double quotes)";
        return;
      }
      items.push_back(
          {rest.substr(0, pattern->text.size()), pattern->field, pattern->width, padded});
      in.rest = rest.substr(pattern->text.size());
    }
  }
}

}  // namespace kvd::sql
