#include "client/tools/types/column_doubts.h"

#include <algorithm>
#include <initializer_list>
#include <numeric>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/tools/types/local_forms.h"
#include "mapreduce/sql/values/figures.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::tables {
namespace {

constexpr sql::Type kDeclarable[] = {sql::Type::kNumeric, sql::Type::kTimestampTz,
                                     sql::Type::kInterval};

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
    for (const char* date : {"%d.%m.%Y", "%d/%m/%Y", "%m/%d/%Y", "%d-%m-%Y",     "%m-%d-%Y",
                             "%Y/%m/%d", "%Y.%m.%d", "%Y-%m-%d", "%d.%m.%y",     "%d/%m/%y",
                             "%m/%d/%y", "%y/%m/%d", "%d%b%Y",   "%b %d %Y",     "%b %d, %Y",
                             "%d %b %Y", "%d-%b-%Y", "%d-%b-%y", "%a, %d %b %Y", "%a, %b %d, %Y"}) {
      for (const char* time :
           {"", " %H:%M", " %H:%M:%S", " %I:%M %p", " %I:%M:%S %p", " %H:%M:%S %z"})
        all.push_back(TimeFormat::Parse(absl::StrCat(date, time)).value());
    }
    return all;
  }());
  return formats;
}

}  // namespace

ColumnDoubts::ColumnDoubts(std::string name, Known known, bool is_json)
    : name_(std::move(name)),
      known_(known),
      is_json_(is_json),
      may_be_serial_(known == Known::kNothing && !is_json && NamesTime(name_)) {}

void ColumnDoubts::AddSerial(std::string_view cell, const RowPlace& place) {
  constexpr double kYear1990 = 32'874, kYear2050 = 54'789;
  double days = 0;
  may_be_serial_ = absl::SimpleAtod(ToAbsl(cell), &days) && days >= kYear1990 && days < kYear2050;
  serials_.Add(cell, place);
}

void ColumnDoubts::Finding::Add(std::string_view cell, const RowPlace& place) {
  if (count++ == 0)
    first = absl::StrCat(Readable(cell), " at ", ToAbsl(place.file), ":", place.line);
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

void ColumnDoubts::BeginFile() {
  had_decimal_point_ |= std::exchange(has_decimal_point_, false);
  thousands_ = {};
}

void ColumnDoubts::AddText(std::string_view cell, const RowPlace& place) {
  constexpr size_t kWordsMax = 5;
  auto word = words_.find(cell);
  if (word == words_.end() || words_.size() > 2) ++texts_;
  if (word != words_.end()) return word->second.Add(cell, place);
  const sql::Figure figure = sql::FigureOf(cell);
  if (figure == sql::Figure::kNone) {
    const bool is_listed = words_.size() < kWordsMax || IsGeneratedMarker(cell);
    return (is_listed ? words_[std::string(cell)] : other_words_).Add(cell, place);
  }
  figures_.Add(cell, place);
  has_leading_zero_ |= cell[0] == '0';
  const std::string_view number = cell.substr(cell[0] == '+' ? 1 : 0);
  needs_declaration_ |= number != cell;
  if (StandardNumber(number, ',')) commas_.Add(cell, place);
  if (StandardNumber(number, '.')) points_.Add(cell, place);
  if (figure == sql::Figure::kTime) {
    ++time_figures_;
    AddTime(cell, place);
  }
  for (size_t i = 0; i < casts_.size(); ++i) {
    sql::Context context;
    sql::ParseValue(kDeclarable[i], cell, context);
    casts_[i] += context.failed() ? 0 : 1;
  }
}

void ColumnDoubts::AddTime(std::string_view cell, const RowPlace& place) {
  // After these, only the formats that have fitted a cell are tried.
  constexpr uint64_t kExploredTexts = 10;
  const std::vector<TimeFormat>& formats = CommonTimeFormats();
  for (size_t i = 0; i < formats.size(); ++i) {
    if ((time_figures_ > kExploredTexts && !times_.contains(i)) || !formats[i].Standard(cell))
      continue;
    times_[i].Add(cell, place);
  }
}

uint64_t ColumnDoubts::Typed() const {
  return std::accumulate(&kinds_[1], &kinds_[static_cast<size_t>(CellKind::kText)], uint64_t{0});
}

uint64_t ColumnDoubts::Words() const { return Count(CellKind::kText) - figures_.count; }

bool ColumnDoubts::IsText() const {
  return known_ == Known::kText || (Count(CellKind::kText) > 0 && known_ == Known::kNothing);
}

bool ColumnDoubts::HasMostlyValues() const {
  uint64_t repeated = 0;
  for (const auto& [word, found] : words_) repeated = std::max(repeated, found.count - 1);
  const uint64_t values = Typed() + figures_.count;
  return known_ == Known::kOther || (values > 0 && values >= Words() - repeated);
}

std::string ColumnDoubts::TypeOption(const char* type) const {
  return "--type " + ShellArgument(absl::StrCat(name_, "=", type));
}

std::string ColumnDoubts::TimeWarning() const {
  uint64_t most = 0;
  for (const auto& [format, found] : times_) most = std::max(most, found.count);
  std::vector<std::string> options;
  std::string example = figures_.first;
  for (const auto& [format, found] : times_) {
    if (found.count < most || !IsMostFigures(found)) continue;
    options.push_back(absl::StrCat("--date-format '", CommonTimeFormats()[format].text(), "'"));
    example = found.first;
  }
  for (size_t i = 1; i < casts_.size() && options.empty(); ++i) {
    if (casts_[i] == figures_.count)
      options.push_back(
          TypeOption(sql::TypeName(kDeclarable[i]).data()) +
          (kDeclarable[i] == sql::Type::kInterval ? " if 1:30 means 90 minutes" : ""));
  }
  if (!options.empty())
    return absl::StrCat("has dates such as ", example, ": import with ",
                        absl::StrJoin(options, " or "));
  if (!times_.empty())
    return absl::StrCat("has dates of several forms, such as ", times_.begin()->second.first,
                        ": import with a --date-format for each");
  return absl::StrCat(
      "has dates such as ", example, ": import with a --date-format if they have a ",
      "year, a month and a day, with --null-in if they stand for no date, or else with ",
      TypeOption("text"));
}

std::string ColumnDoubts::FigureWarning(bool commas_likely) const {
  if (2 * time_figures_ > figures_.count) return TimeWarning();
  if (casts_[0] == figures_.count) {
    return absl::StrCat("has numbers such as ", figures_.first, ": import with ",
                        TypeOption("numeric"), " if they are quantities, and else with ",
                        TypeOption("text"));
  }
  if (IsMostFigures(commas_) || IsMostFigures(points_)) {
    const bool comma = commas_.count > points_.count, point = points_.count > commas_.count;
    const char* marks = comma ? "," : point ? "." : commas_likely ? ", or ." : ". or ,";
    return absl::StrCat("has numbers such as ", (comma ? commas_ : points_).first, ": import with ",
                        needs_declaration_ ? TypeOption("numeric") + " " : "", "--decimal-mark ",
                        marks);
  }
  return absl::StrCat(
      "has amounts such as ", figures_.first,
      ", which no option converts: save them as plain numbers, read single ones as NULL "
      "with --null-in, or import with ",
      TypeOption("text"));
}

std::string ColumnDoubts::MarkerWarning() const {
  const bool among_values = HasMostlyValues();
  std::string example, options;
  for (const auto& [word, found] : words_) {
    if (!among_values && !IsGeneratedMarker(word)) continue;
    if (example.empty()) example = found.first;
    absl::StrAppend(&options, among_values ? " --null-in " + ShellArgument(name_ + "=" + word)
                                           : " --null=" + ShellArgument(word));
  }
  if (options.empty()) return "";
  return absl::StrCat(
      "has ", example, ", which is stored as text: import with", options, " if that means no value",
      among_values && other_words_.count > 0
          ? absl::StrCat("; ", other_words_.count, " further cells have other texts, first ",
                         other_words_.first)
          : "");
}

std::string ColumnDoubts::ThousandsWarning() const {
  if (IsText() || has_decimal_point_ || thousands_.count == 0) return "";
  return absl::StrCat("warning: column ", Readable(name_), " reads ", thousands_.first,
                      " as a fraction: import with --decimal-mark , if the point ",
                      "separates thousands, or else with --decimal-mark .");
}

std::vector<std::string> ColumnDoubts::Warnings(bool commas_likely) const {
  std::vector<std::string> warnings;
  auto warn = [&](const std::string& text) {
    if (!text.empty())
      warnings.push_back(absl::StrCat("warning: column ", Readable(name_), " ", text));
  };
  const bool is_text = IsText();
  // A declared type rejects the cells that it cannot read.
  if (known_ == Known::kNothing || known_ == Known::kOther) {
    const bool has_codes = codes_of_one_width_.holds() && has_leading_zero_;
    if (figures_.count > 0 && HasMostlyValues() && !has_codes)
      warn("is ordered as text, but " + FigureWarning(commas_likely));
    warn(MarkerWarning());
  }
  if (!is_text && known_ == Known::kNothing && !has_decimal_point_ && !had_decimal_point_ &&
      codes_.count > 0) {
    warn(absl::StrCat("reads ", codes_.first, " as a number with an exponent: import with --type ",
                      Readable(name_ + "=text"), " if it is a code"));
  }
  if (may_be_serial_ && serials_.count > 0) {
    warn(absl::StrCat("reads ", serials_.first, " as a number: if it is a spreadsheet's date, ",
                      "format the column as dates and save the file again, or else import with ",
                      "--type ", Readable(name_ + "=numeric")));
  }
  if (quoted_empty_.count > 0 && (is_text || (Typed() == 0 && known_ == Known::kNothing))) {
    warn(absl::StrCat("reads ", quoted_empty_.first,
                      " as NULL: import with --quoted-nulls no to keep the empty ",
                      "text, or else with --quoted-nulls yes"));
  }
  return warnings;
}

}  // namespace kvd::tables
