// to_date and to_timestamp with a template.
#include <array>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/functions/datetime_template.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// Reads the first argument by the template in the second. A method that returns false or nothing
// has failed the context.
class TemplateReader {
 public:
  explicit TemplateReader(Call& call) : call_(call), in_{call[0].bytes()} {}

  std::optional<int64_t> ReadLocalTime() {
    const auto& format = Prepared<DatetimeTemplate>(call_, call_[1].bytes());
    if (!format.error.empty()) {
      call_.context.Fail(format.error);
      return std::nullopt;
    }
    SkipSpaces();
    for (size_t i = 0; i < format.items.size(); ++i) {
      bool last = i + 1 == format.items.size();
      if (!ReadItem(format.items[i], last || !BeginsWithDigit(format.items[i + 1]))) return {};
    }
    if (TrimSpaces(in_.rest).empty()) return CombineFields();
    Fail("trailing characters remain after the template");
    return std::nullopt;
  }

  // Nothing if the text has no offset.
  std::optional<int64_t> offset_micros() const {
    if (!field(Field::kZoneHour) && !field(Field::kZoneMinute)) return std::nullopt;
    int64_t minutes =
        field(Field::kZoneHour).value_or(0) * 60 + field(Field::kZoneMinute).value_or(0);
    return (west_ ? -minutes : minutes) * kMicrosPerMinute;
  }

 private:
  using Field = TemplateField;

  static bool BeginsWithDigit(const TemplateItem& item) {
    if (item.field <= Field::kSeparator) return IsAsciiDigit(item.text[0]);
    return item.field <= Field::kZoneMinute;
  }

  std::optional<int64_t> field(Field name) const { return fields_[static_cast<size_t>(name)]; }

  bool Fail(const std::string& reason) {
    call_.context.Fail(reason + ": " + Printable(call_[0].bytes()) + " with the template " +
                       Printable(call_[1].bytes()));
    return false;
  }

  void SkipSpaces() { surplus_ += static_cast<int64_t>(in_.TakeWhile(IsAsciiSpace).size()); }

  bool Set(Field name, int64_t value) {
    if (field(name).value_or(value) != value) return Fail("conflicting values for a field");
    fields_[static_cast<size_t>(name)] = value;
    return true;
  }

  // `delimited` means that no digit follows in the template, so a number may have any width.
  bool ReadItem(const TemplateItem& item, bool delimited) {
    if (item.field > Field::kMeridiem) {
      return Fail("pattern " + Printable(item.text) + " is only supported in to_char");
    }
    if (in_.done()) return true;  // the remaining fields have their defaults
    if (item.field == Field::kSeparator) {
      char c = in_.peek();
      bool separates = !IsAsciiDigit(c) && !IsAsciiLetter(c) && (c & 0x80) == 0;
      if (!separates) --surplus_;
      if (separates) in_.rest.remove_prefix(1);
    } else if (item.field == Field::kLiteral) {
      if (surplus_ <= 0) TakeCharacter(&in_.rest);
      if (surplus_ > 0) --surplus_;
    } else {
      SkipSpaces();
      if (!(item.field >= Field::kMonthName ? ReadName(item) : ReadNumber(item, delimited))) {
        return false;
      }
      surplus_ = 0;
      SkipSpaces();
    }
    return true;
  }

  bool ReadName(const TemplateItem& item) {
    static constexpr std::string_view kMeridiems[] = {"am", "pm"};
    std::span<const std::string_view> names = kMeridiems;
    if (item.field == Field::kMonthName) names = kMonthNames;
    if (item.field == Field::kWeekdayName) names = kWeekdayNames;
    for (size_t i = 0; i < names.size(); ++i) {
      std::string_view name = names[i].substr(0, static_cast<size_t>(item.width));
      if (AsciiLowered(in_.rest.substr(0, name.size())) != name) continue;
      in_.rest.remove_prefix(name.size());
      return Set(item.field == Field::kMonthName ? Field::kMonth : item.field,
                 static_cast<int64_t>(i) + 1);
    }
    return Fail("invalid value for " + Printable(item.text));
  }

  bool ReadNumber(const TemplateItem& item, bool delimited) {
    if (item.field == Field::kZoneHour) {
      // A separator of the template may have taken the sign.
      bool taken = surplus_ > 0 && *(in_.rest.data() - 1) == '-';
      west_ = !in_.Take('+') && (in_.Take('-') || taken);
    }
    auto width = static_cast<size_t>(item.width);
    bool any_width = delimited || !item.padded;
    std::string_view digits = in_.TakeDigits(any_width ? 9 : width);
    if (digits.empty() || (!any_width && digits.size() < width) ||
        (any_width && IsAsciiDigit(in_.peek()))) {
      return Fail("invalid value for " + Printable(item.text));
    }
    int64_t number = DigitsValue(digits);
    if (item.field == Field::kMillisecond || item.field == Field::kMicrosecond) {
      for (size_t i = digits.size(); i < width; ++i) number *= 10;
    }
    if (item.field == Field::kShortYear && digits.size() < 4) {  // the nearest year to 2020
      number += number < 70 ? 2000 : number < 100 ? 1900 : number < 520 ? 2000 : 1000;
    }
    twelve_hours_ = twelve_hours_ || item.field == Field::kHour12;
    if (item.field == Field::kHour12) return Set(Field::kHour24, number);
    return Set(item.field == Field::kShortYear ? Field::kYear : item.field, number);
  }

  std::optional<int64_t> CombineFields() {
    auto number = [this](Field name) { return field(name).value_or(0); };
    int64_t hour = number(Field::kHour24);
    if (twelve_hours_ || field(Field::kMeridiem)) {
      if (hour < 1 || hour > 12) {
        Fail("hour " + std::to_string(hour) + " is invalid for the 12-hour clock");
        return std::nullopt;
      }
      hour = hour % 12 + (number(Field::kMeridiem) == 2 ? 12 : 0);
    }
    CivilDate date{number(Field::kYear), field(Field::kMonth).value_or(1),
                   field(Field::kDay).value_or(1)};
    int64_t fraction = number(Field::kMillisecond) * 1000 + number(Field::kMicrosecond);
    if (!IsValidDate(date) || hour > 23 || number(Field::kMinute) > 59 ||
        number(Field::kSecond) > 59 || fraction >= kMicrosPerSecond ||
        number(Field::kZoneHour) > 15 || number(Field::kZoneMinute) > 59) {
      Fail(field(Field::kYear) ? "date/time field value out of range" : "the year is missing");
      return std::nullopt;
    }
    return ToDays(date) * kMicrosPerDay + hour * kMicrosPerHour +
           number(Field::kMinute) * kMicrosPerMinute + number(Field::kSecond) * kMicrosPerSecond +
           fraction;
  }

  Call& call_;
  Scanner in_;
  std::array<std::optional<int64_t>, static_cast<size_t>(Field::kMeridiem) + 1> fields_;
  // Since the last field: the characters skipped in the text, less those of the template.
  int64_t surplus_ = 0;
  bool twelve_hours_ = false;
  bool west_ = false;
};

Value DateByTemplate(Call& call) {
  std::optional<int64_t> local = TemplateReader(call).ReadLocalTime();
  return local ? Value::Integer(DayOf(*local)) : Value();
}

Value TimestampByTemplate(Call& call) {
  TemplateReader reader(call);
  std::optional<int64_t> local = reader.ReadLocalTime();
  if (!local) return {};
  std::optional<int64_t> offset = reader.offset_micros();
  return MakeTimestampTz(offset ? *local - *offset : ToInstant(*local, call.context.zone),
                         call.context);
}

}  // namespace

void AddDatetimeParsing(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("to_date", {kText, kText}, kDate, DateByTemplate);
  catalog.Add("to_timestamp", {kText, kText}, kTimestampTz, TimestampByTemplate);
}

}  // namespace kvd::sql
