// to_char for dates and timestamps.
#include "absl/strings/str_format.h"
#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/functions/datetime_template.h"
#include "mapreduce/sql/values/datetime.h"
#include "mapreduce/sql/values/interval.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

struct FormattedTime {
  int64_t days = 0;
  int64_t micros = 0;  // of the day
  CivilDate date;
  int64_t offset_seconds = 0;
  std::string_view zone_name;
};

int64_t NumberOfField(TemplateField field, const FormattedTime& time) {
  using enum TemplateField;
  switch (field) {
    case kYear: return time.date.year;
    case kShortYear: return time.date.year % 100;
    case kMonth: return time.date.month;
    case kDay: return time.date.day;
    case kHour24: return time.micros / kMicrosPerHour;
    case kHour12: return (time.micros / kMicrosPerHour + 11) % 12 + 1;
    case kMinute: return time.micros / kMicrosPerMinute % 60;
    case kSecond: return time.micros / kMicrosPerSecond % 60;
    case kMillisecond: return time.micros / 1000 % 1000;
    case kMicrosecond: return time.micros % kMicrosPerSecond;
    case kZoneMinute: return std::abs(time.offset_seconds) / 60 % 60;
    case kZoneHour:
    case kZoneOffset: return std::abs(time.offset_seconds) / 3600;
    case kQuarter: return (time.date.month + 2) / 3;
    case kDayOfYear: return DayOfYear(time.days);
    case kWeekday: return IsoWeekday(time.days) % 7 + 1;
    case kIsoWeekday: return IsoWeekday(time.days);
    case kWeekOfMonth: return (time.date.day + 6) / 7;
    case kWeekOfYear: return (DayOfYear(time.days) + 6) / 7;
    case kIsoWeek: return IsoWeek(time.days);
    case kIsoYear: return IsoYear(time.days);
    default: return time.micros / kMicrosPerSecond;
  }
}

void AppendTemplateNumber(const TemplateItem& item, const FormattedTime& time, std::string* out) {
  using enum TemplateField;
  if (item.field == kZoneHour || item.field == kZoneOffset) {
    out->push_back(time.offset_seconds < 0 ? '-' : '+');
  }
  bool always_padded = item.field >= kMillisecond && item.field <= kZoneHour;
  AppendPadded(static_cast<uint64_t>(NumberOfField(item.field, time)),
               item.padded || always_padded ? item.width : 1, out);
  if (item.field == kZoneOffset && time.offset_seconds % 3600 != 0) {
    out->push_back(':');
    AppendPadded(static_cast<uint64_t>(NumberOfField(kZoneMinute, time)), 2, out);
  }
}

void AppendTemplateName(const TemplateItem& item, std::string_view name, Context& context,
                        std::string* out) {
  auto width = static_cast<size_t>(item.width);
  if (width != 0) name = name.substr(0, width);
  out->append(ChangeCase(name, item.letter_case(), context).bytes());
  if (item.padded && name.size() < width) out->append(width - name.size(), ' ');
}

template <Type kType>
Value FormatTime(Call& call) {
  using enum TemplateField;
  const auto& format = Prepared<DatetimeTemplate>(call, call[1].bytes());
  if (!format.error.empty()) return call.context.Fail(format.error);
  if (call[1].size == 0) return {};
  FormattedTime time;
  if (kType == Type::kTimestampTz) {
    absl::TimeZone::CivilInfo info = call.context.zone.At(absl::FromUnixMicros(call[0].integer));
    time.offset_seconds = info.offset;
    time.zone_name = info.zone_abbr;
  }
  int64_t local = call[0].integer + time.offset_seconds * kMicrosPerSecond;
  time.days = DayOf(local);
  time.micros = TimeOfDay(local);
  time.date = ToCivil(time.days);
  std::string text;
  for (const TemplateItem& item : format.items) {
    auto append_name = [&](std::string_view name) {
      AppendTemplateName(item, name, call.context, &text);
    };
    switch (item.field) {
      case kLiteral:
      case kSeparator: text += item.text; break;
      case kMonthName: append_name(kMonthNames[time.date.month - 1]); break;
      case kWeekdayName: append_name(kWeekdayNames[IsoWeekday(time.days) - 1]); break;
      case kMeridiem: append_name(time.micros < kMicrosPerDay / 2 ? "am" : "pm"); break;
      case kZoneName: append_name(time.zone_name); break;
      default: AppendTemplateNumber(item, time, &text);
    }
  }
  return call.context.arena.Copy(text);
}

// Each field has the sign of its part of the interval. Nothing for a field of calendar dates.
std::optional<int64_t> NumberOfField(TemplateField field, const Interval& interval) {
  using enum TemplateField;
  const auto micros = static_cast<int64_t>(interval.micros);
  const int64_t hours = micros / kMicrosPerHour;
  switch (field) {
    case kYear: return interval.months / 12;
    case kShortYear: return interval.months / 12 % 100;
    case kMonth: return interval.months % 12;
    case kDay: return interval.days;
    case kHour24: return hours;
    case kHour12: return hours % 12 == 0 ? 12 : hours % 12;
    case kMinute: return micros / kMicrosPerMinute % 60;
    case kSecond: return micros / kMicrosPerSecond % 60;
    case kMillisecond: return micros / 1000 % 1000;
    case kMicrosecond: return micros % kMicrosPerSecond;
    case kSecondOfDay: return micros / kMicrosPerSecond;
    default: return std::nullopt;
  }
}

Value FormatInterval(Call& call) {
  using enum TemplateField;
  const auto& format = Prepared<DatetimeTemplate>(call, call[1].bytes());
  if (!format.error.empty()) return call.context.Fail(format.error);
  if (call[1].size == 0) return {};
  std::string text;
  for (const TemplateItem& item : format.items) {
    if (item.field == kLiteral || item.field == kSeparator) {
      text += item.text;
      continue;
    }
    const std::optional<int64_t> number = NumberOfField(item.field, Interval::Of(call[0]));
    if (!number)
      return call.context.Fail("the pattern " + Printable(item.text) +
                               " is invalid for an interval");
    // The sign of days and of fractions counts towards their width.
    const bool is_fraction = item.field == kMillisecond || item.field == kMicrosecond;
    // PostgreSQL also leaves the place of a sign for the hour 12 that stands for -12 or -24.
    const bool is_negative =
        (item.field == kHour12 ? NumberOfField(kHour24, Interval::Of(call[0])) : number) < 0;
    const int width = item.width + (is_negative && !is_fraction && item.field != kDay ? 1 : 0);
    absl::StrAppendFormat(&text, "%0*d", item.padded || is_fraction ? width : 1, *number);
  }
  return call.context.arena.Copy(text);
}

}  // namespace

void AddDatetimeFormatting(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("to_char", {kTimestampTz, kText}, kText, FormatTime<kTimestampTz>);
  catalog.Add("to_char", {kTimestamp, kText}, kText, FormatTime<kTimestamp>);
  catalog.Add("to_char", {kInterval, kText}, kText, FormatInterval);
}

}  // namespace kvd::sql
