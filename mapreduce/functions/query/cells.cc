#include "mapreduce/functions/query/cells.h"

#include <re2/re2.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "mapreduce/dataflow/aggregate/number.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::mapreduce {
namespace {

// Empty if it is no number of the style. Thousands must be grouped in threes, or as in India, so
// that 1,5 is never read as 15.
std::string WithoutStyle(std::string_view cell, NumberStyle style) {
  static const auto* currency = new RE2(R"(\p{Z}*(?:[A-Z]{0,2}\p{Sc}|\b[A-Z]{3}\b)\p{Z}*)");
  static const auto* number = new RE2(
      R"((?:\d+|[1-9]\d{0,2}(?:(?:[,'’\p{Z}]\d{3})+|(?:,\d\d)+,\d{3}))(?:\.\d+)?(?:[eE][-+]?\d+)?)");
  std::string text = absl::StrReplaceAll(absl::StripAsciiWhitespace(ToAbsl(cell)), {{"−", "-"}});
  RE2::Replace(&text, *currency, " ");
  absl::StripAsciiWhitespace(&text);
  if (style == NumberStyle::kComma) absl::StrReplaceAll({{",", "."}, {".", ","}}, &text);
  if (text.ends_with('-')) text = "-" + text.substr(0, text.size() - 1);
  if (text.starts_with('(') && text.ends_with(')')) text = "-" + text.substr(1, text.size() - 2);
  bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.erase(0, 1);
  absl::StripAsciiWhitespace(&text);
  if (text.starts_with('.')) text.insert(0, "0");
  if (!RE2::FullMatch(text, *number)) return "";
  std::erase_if(text, [](char c) { return !absl::ascii_isgraph(c) || c == ',' || c == '\''; });
  return negative ? "-" + text : text;
}

// Advice for a cell that is not a number in any style.
std::string NonNumberHint(std::string_view cell) {
  std::string hint;
  if (cell.find_first_of("\t;|,") != cell.npos) {
    hint = "; if it is several fields, set -p delimiter or import the file with --delimiter";
  } else if (std::ranges::none_of(cell, absl::ascii_isdigit)) {
    hint =
        "; if it is a column name, import the file with --header yes, or set -p header=true if "
        "each value has a header row";
  }
  return hint +
         "; -p numbers sets the number format; -p null=TEXT reads TEXT as null; text(X) and "
         "time(X) compare texts and dates";
}

}  // namespace

std::string NumberStyleHint(std::string_view cell) {
  std::string hint;
  for (auto [style, name] :
       {std::pair(NumberStyle::kPoint, "point"), std::pair(NumberStyle::kComma, "comma")}) {
    std::string text = WithoutStyle(cell, style);
    if (!ParseNumber(text).ok()) continue;
    absl::StrAppend(&hint, "; -p numbers=", name, " reads it as ", text);
  }
  return hint;
}

absl::StatusOr<std::string> ReadNumber(std::string_view cell, NumberStyle style) {
  std::string text = style == NumberStyle::kPlain
                         ? std::string(absl::StripAsciiWhitespace(ToAbsl(cell)))
                         : WithoutStyle(cell, style);
  if (ParseNumber(text).ok()) return text;
  std::string hint = NumberStyleHint(cell);
  return absl::InvalidArgumentError(absl::StrCat(Readable(cell), " is not a valid number",
                                                 hint.empty() ? NonNumberHint(cell) : hint));
}

}  // namespace kvd::mapreduce
