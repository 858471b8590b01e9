#include "client/tools/types/local_forms.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/tools/types/cell_kind.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::tables {
namespace {

bool TakePrefix(std::string_view* text, std::string_view prefix) {
  if (!text->starts_with(prefix)) return false;
  text->remove_prefix(prefix.size());
  return true;
}

// Appends the leading digits to `out`, and returns their number.
size_t MoveDigits(std::string_view* text, std::string* out) {
  const size_t count = std::min(text->find_first_not_of("0123456789"), text->size());
  out->append(text->substr(0, count));
  text->remove_prefix(count);
  return count;
}

// False unless the groups have three digits, or are India's 12,34,567.
bool MoveGroupedDigits(std::string_view* text, std::string_view other_mark, std::string* out) {
  size_t digits = MoveDigits(text, out);
  for (std::string_view separator : std::initializer_list<std::string_view>{
           other_mark, " ", "'", "\u00a0", "\u202f", "\u2019"}) {
    if (!text->starts_with(separator)) continue;
    if (digits == 0 || digits > 3) return false;
    bool pairs = separator == "," && digits < 3, triples = true;
    while (TakePrefix(text, separator)) {
      digits = MoveDigits(text, out);
      triples = triples && digits == 3;
      pairs = pairs && digits == (text->starts_with(separator) ? 2 : 3);
    }
    return triples || pairs;
  }
  return true;
}

}  // namespace

std::optional<std::string> StandardNumber(std::string_view cell, char decimal_mark) {
  const bool comma = decimal_mark == ',';
  std::string number = TakePrefix(&cell, "-") || TakePrefix(&cell, "\u2212") ? "-" : "";
  if (!MoveGroupedDigits(&cell, comma ? "." : ",", &number)) return std::nullopt;
  if (TakePrefix(&cell, comma ? "," : ".")) MoveDigits(&cell, &(number += '.'));
  if (!cell.empty() && absl::ascii_tolower(cell[0]) != 'e') return std::nullopt;
  const CellKind kind = ClassifyCell(number.append(cell));
  if (kind != CellKind::kInteger && kind != CellKind::kDecimal) return std::nullopt;
  return number;
}

absl::StatusOr<TimeFormat> TimeFormat::Parse(const std::string& text) {
  constexpr std::string_view kFields = "YymbBdeaAHIMSpz%";
  TimeFormat format;
  format.text_ = text;
  std::string fields;
  for (size_t at = 0; at < text.size(); ++at) {
    format.input_ += text[at];
    if (text[at] != '%') continue;
    const char field = text[++at];
    if (kFields.find(field) == kFields.npos) {
      return absl::InvalidArgumentError(
          absl::StrCat(Printable(text), " has the field ", Printable(text.substr(at - 1, 2)),
                       "; the fields are %Y %y %m %b %d %a %H %I %M %S %p and %z"));
    }
    fields += field;
    // Abseil's plain fields would read 24 as a year, and neither a fraction nor +01:00.
    format.input_ += field == 'Y' ? "E4" : field == 'S' ? "E*" : field == 'z' ? "E" : "";
    format.input_ += field;
  }
  for (const char* same : {"Yy", "mbB", "de", "HI", "M", "S"}) {
    const size_t first = fields.find_first_of(same);
    if (first == fields.find_last_of(same)) continue;
    return absl::InvalidArgumentError(absl::StrCat(Printable(text), " repeats the field %",
                                                   fields.substr(first, 1),
                                                   "; %m is the month, and %M the minute"));
  }
  auto has = [&](const char* any) { return fields.find_first_of(any) != fields.npos; };
  if (has("I") != has("p")) {
    return absl::InvalidArgumentError(absl::StrCat(
        Printable(text), " needs both %I and %p for a 12-hour time, or %H without %p"));
  }
  if (!has("Yy") || !has("mbB") || !has("de") || (has("MSz") && !has("HI"))) {
    return absl::InvalidArgumentError(absl::StrCat(
        Printable(text),
        " needs a year, a month and a day, as in %d.%m.%Y; a time needs %H, or %I and %p"));
  }
  format.output_ = has("z")    ? "%E4Y-%m-%d %H:%M:%E*SZ"
                   : has("HI") ? "%E4Y-%m-%d %H:%M:%E*S"
                               : "%E4Y-%m-%d";
  return format;
}

std::optional<std::string> TimeFormat::Standard(std::string_view cell) const {
  absl::Time time;
  if (!absl::ParseTime(input_, ToAbsl(cell), &time, nullptr)) return std::nullopt;
  std::string standard = absl::FormatTime(output_, time, absl::UTCTimeZone());
  if (ClassifyJsonString(standard) == CellKind::kText) return std::nullopt;
  return standard;
}

}  // namespace kvd::tables
