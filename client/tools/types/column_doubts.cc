#include "client/tools/types/column_doubts.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/tools/types/local_forms.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {
namespace {

bool IsNullMarker(std::string_view cell) {
  constexpr std::string_view kMarkers[] = {
      "n/a",    "na",  "n.a.",    "#n/a", "null",    "(null)",  "\\n",
      "none",   "nil", "missing", "nat",  "-",       "--",      "\u2013",
      "\u2014", "?",   ".",       " ",    "#value!", "#div/0!", "#nv"};
  return std::ranges::any_of(
      kMarkers, [&](auto marker) { return absl::EqualsIgnoreCase(ToAbsl(cell), ToAbsl(marker)); });
}

// Only programs write these, so they mean NULL in a column of text too.
bool IsGeneratedMarker(std::string_view cell) {
  return cell == "NULL" || cell == "\\N" || cell == "#N/A";
}

// A number with a currency or a percent sign, or with the sign of an accountant.
bool IsAmount(std::string_view cell) {
  auto strip = [&cell](std::initializer_list<std::string_view> affixes) {
    const size_t before = cell.size();
    for (std::string_view affix : affixes) {
      if (cell.starts_with(affix)) cell.remove_prefix(affix.size());
      if (cell.ends_with(affix)) cell.remove_suffix(affix.size());
    }
    return cell.size() != before;
  };
  bool marked = cell.ends_with('-') || (cell.starts_with('(') && cell.ends_with(')'));
  strip({"(", ")", "-"});
  marked |= strip({"$", "\u20ac", "\u00a3", "\u00a5", "\u20b9", "%", "EUR", "USD", "GBP", "CHF"});
  strip({" ", "\u00a0"});
  return marked && (StandardNumber(cell, '.') || StandardNumber(cell, ','));
}

// Such as order_date, createdAt or "Due date".
bool NamesTime(std::string_view name) {
  std::string words;
  for (size_t at = 0; at < name.size(); ++at) {
    if (at > 0 && absl::ascii_isupper(name[at]) && absl::ascii_islower(name[at - 1])) words += ' ';
    words += absl::ascii_isalpha(name[at]) ? absl::ascii_tolower(name[at]) : ' ';
  }
  constexpr std::string_view kWords[] = {"date", "day",   "time",    "datetime", "timestamp",
                                         "at",   "when",  "created", "updated",  "modified",
                                         "due",  "datum", "fecha"};
  const std::vector<std::string> found = absl::StrSplit(words, ' ');
  return std::ranges::find_first_of(found, kWords) != found.end();
}

const std::vector<TimeFormat>& CommonTimeFormats() {
  static const auto& formats = *new std::vector<TimeFormat>([] {
    std::vector<TimeFormat> all;
    for (const char* date :
         {"%d.%m.%Y", "%d/%m/%Y", "%m/%d/%Y", "%d-%m-%Y", "%m-%d-%Y", "%Y/%m/%d", "%Y.%m.%d",
          "%Y-%m-%d", "%d.%m.%y", "%d/%m/%y", "%m/%d/%y", "%b %d %Y", "%b %d, %Y", "%d %b %Y",
          "%d-%b-%Y", "%d-%b-%y", "%a, %d %b %Y", "%a, %b %d, %Y"}) {
      for (const char* time : {"", " %H:%M", " %H:%M:%S", " %I:%M %p", " %I:%M:%S %p"})
        all.push_back(TimeFormat::Parse(absl::StrCat(date, time)).value());
    }
    return all;
  }());
  return formats;
}

}  // namespace

ColumnDoubts::ColumnDoubts(std::string name, Known known)
    : name_(std::move(name)),
      known_(known),
      may_be_serial_(known == Known::kNothing && NamesTime(name_)) {}

void ColumnDoubts::AddSerial(std::string_view cell, const RowPlace& place) {
  constexpr double kYear1990 = 32'874, kYear2050 = 54'789;
  double days = 0;
  may_be_serial_ = absl::SimpleAtod(ToAbsl(cell), &days) && days >= kYear1990 && days < kYear2050;
  serials_.Add(cell, place);
}

void ColumnDoubts::Finding::Add(std::string_view cell, const RowPlace& place) {
  if (count++ == 0)
    first = absl::StrCat(Printable(cell), " at ", ToAbsl(place.file), ":", place.line);
}

void ColumnDoubts::AddDecimal(std::string_view cell, const RowPlace& place) {
  const size_t point = cell.find('.');
  if (point == cell.npos) {
    // Programs write a sign in an exponent.
    if (cell.find_first_of("eE") != cell.npos && cell.find_first_of("+-") == cell.npos)
      codes_.Add(cell, place);
  } else if (StandardNumber(cell, ',')) {
    thousands_.Add(cell, place);
  } else {
    has_decimal_point_ = true;
  }
}

void ColumnDoubts::AddText(std::string_view cell, const RowPlace& place) {
  constexpr size_t kFormBytesMax = 48;
  if (IsNullMarker(cell)) return markers_[std::string(cell)].Add(cell, place);
  ++texts_;
  if (cell.size() > kFormBytesMax || cell.find_first_of("0123456789") == cell.npos)
    return others_.Add(cell, place);
  const bool comma = StandardNumber(cell, ',').has_value(),
             point = StandardNumber(cell, '.').has_value();
  if (comma) commas_.Add(cell, place);
  if (point) points_.Add(cell, place);
  if (comma || point || AddTime(cell, place)) return;
  (IsAmount(cell) ? amounts_ : others_).Add(cell, place);
}

bool ColumnDoubts::AddTime(std::string_view cell, const RowPlace& place) {
  // After these, only the formats that have fitted a cell are tried.
  constexpr uint64_t kExploredTexts = 10;
  const std::vector<TimeFormat>& formats = CommonTimeFormats();
  bool fits = false;
  for (size_t i = 0; i < formats.size(); ++i) {
    // 1.2.10 is a version rather than a date.
    if (cell.size() < 8 && formats[i].text().starts_with("%d.")) continue;
    if ((texts_ > kExploredTexts && !times_.contains(i)) || !formats[i].Standard(cell)) continue;
    times_[i].Add(cell, place);
    fits = true;
  }
  return fits;
}

std::string ColumnDoubts::LocalFormWarning(bool commas_likely) const {
  if (IsMostText(commas_) || IsMostText(points_)) {
    const bool comma = commas_.count > points_.count, point = points_.count > commas_.count;
    const char* marks = comma ? "," : point ? "." : commas_likely ? ", or ." : ". or ,";
    return absl::StrCat("has numbers such as ", (comma ? commas_ : points_).first,
                        ": import with --decimal-mark ", marks);
  }
  uint64_t most = 0;
  for (const auto& [format, found] : times_) most = std::max(most, found.count);
  std::vector<std::string> options;
  std::string example;
  for (const auto& [format, found] : times_) {
    if (found.count < most || !IsMostText(found)) continue;
    options.push_back(absl::StrCat("--date-format '", CommonTimeFormats()[format].text(), "'"));
    example = found.first;
  }
  if (!options.empty())
    return absl::StrCat("has dates such as ", example, ": import with ",
                        absl::StrJoin(options, " or "));
  if (5 * others_.count > texts_ || texts_ == 0) return "";
  for (const Finding* form : {&amounts_, &commas_, &points_}) {
    if (form->count > 0)
      return absl::StrCat("has amounts such as ", form->first,
                          ", which no option converts: save them as plain numbers");
  }
  return absl::StrCat("has dates of several forms, such as ", times_.begin()->second.first,
                      ": import with a --date-format for each");
}

std::string ColumnDoubts::MarkerWarning(bool among_values) const {
  std::string example, options;
  for (const auto& [marker, found] : markers_) {
    if (!among_values && !IsGeneratedMarker(marker)) continue;
    if (example.empty()) example = found.first;
    absl::StrAppend(&options, " --null='", marker, "'");
  }
  return options.empty() ? ""
                         : absl::StrCat("has ", example, ", which is stored as text: import with",
                                        options, " if that means no value");
}

std::vector<std::string> ColumnDoubts::Warnings(bool commas_likely) const {
  std::vector<std::string> warnings;
  auto warn = [&](const std::string& text) {
    if (!text.empty())
      warnings.push_back(absl::StrCat("warning: column ", Printable(name_), " ", text));
  };
  uint64_t typed = 0;
  for (size_t kind = 1; kind < static_cast<size_t>(CellKind::kText); ++kind) typed += kinds_[kind];
  const bool is_text =
      known_ == Known::kText || (Count(CellKind::kText) > 0 && known_ == Known::kNothing);
  if (known_ != Known::kText) {
    const std::string local = LocalFormWarning(commas_likely);
    if (!local.empty()) warn("is ordered as text, but " + local);
    if (!local.empty() && others_.count > 0) warn("also has " + others_.first + ": see --null");
    warn(MarkerWarning(!local.empty() || (typed > 0 && texts_ == 0)));
  }
  if (!is_text && !has_decimal_point_ && thousands_.count > 0 && commas_likely) {
    warn(absl::StrCat("reads ", thousands_.first,
                      " as a fraction: import with --decimal-mark , if the point ",
                      "separates thousands, or else with --decimal-mark ."));
  }
  if (!is_text && known_ == Known::kNothing && !has_decimal_point_ && codes_.count > 0) {
    warn(absl::StrCat("reads ", codes_.first, " as a number with an exponent: import with --type ",
                      Printable(name_ + "=text"), " if it is a code"));
  }
  if (may_be_serial_ && serials_.count > 0) {
    warn(absl::StrCat("reads ", serials_.first, " as a number: if it is a spreadsheet's date, ",
                      "format the column as dates and save the file again, or else import with ",
                      "--type ", Printable(name_ + "=numeric")));
  }
  if (quoted_empty_.count > 0 && (is_text || (typed == 0 && known_ == Known::kNothing))) {
    warn(absl::StrCat("reads ", quoted_empty_.first,
                      " as NULL: import with --quoted-nulls no to keep the empty ",
                      "text, or else with --quoted-nulls yes"));
  }
  return warnings;
}

}  // namespace kvd::tables
