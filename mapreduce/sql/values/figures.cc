#include "mapreduce/sql/values/figures.h"

#include <re2/re2.h>

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace kvd::sql {
namespace {

std::string NumberPattern() {
  constexpr char kPrefix[] =
      R"(<sign>*(?:(?:[A-Z]{3}[ \x{a0}]|[A-Z]{1,2}[ \x{a0}]?[$£¥])<sign>*)?)";
  constexpr char kDigits[] =
      R"(\d+(?:[.,'’_ \x{a0}\x{202f}]\d{3}|,\d\d)*(?:[.,]\d+)?(?:[eE][-+]?\d+)?)";
  constexpr char kUnit[] = R"(<sign>*(?:<letter>{1,3}(?:/<letter>{1,3})?<sign>*)?)";
  return absl::StrCat(kPrefix, kDigits, kUnit);
}

std::string TimePattern() {
  const std::string month =
      R"((?i:jan|feb|m[aä]r|apr|ma[iy]|ju[nl]|aug|sep|o[ck]t|nov|de[cz])<letter>{0,6})";
  const std::string year = R"([12]\d{3})", gap = R"([-/., ]+)", day = R"(\d\d?(?:st|nd|rd|th)?)";
  const std::string date = absl::StrCat(
      R"(\d{4}[-/.年]\d\d?[-/.月]\d\d?日?|\d\d?[-/]\d\d?[-/]\d\d(?:\d\d)?|\d\d?\. ?\d\d?\. ?\d{4})",
      R"(|\d\d\.\d\d\.\d\d|)", year, R"((?:[-/]\d\d|[- ]?[QWM]\d\d?|\d{4}T\d{4,6})|)",
      R"((?:\d\d?/|Q\d[-/ ]?))", year, "|", day, gap, month, "(?:", gap, R"(\d{2,4})?|)", month,
      gap, "(?:", day, gap, R"((?:[\d:]{8} (?:<letter>+ )?)?)?\d{1,4}|)", year, gap, month, gap,
      day, R"(|\d\d?/?)", month, "/?", year);
  const std::string clock =
      R"(\d{1,3}:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?(?i:[ap]\.?m\.?))?)"
      R"((?: ?(?:\(?[A-Z]{1,5}\)?|[A-Z]\w+/[\w/]+|[-+]\d\d?:?(?:\d\d)?)){0,3})";
  return absl::StrCat(R"( *(?:(?:(?i:mon|tue|wed|thu|fri|sat|sun)<letter>*,? )?(?:)", date,
                      R"()(?:(?:[T:]|,? +(?:at )?))", clock, R"()?|(?:-?\d+ days?,? \+?)?)", clock,
                      ") *");
}

// Unicode's exact classes would make the automaton too large.
const RE2* Compile(const std::string& pattern) {
  return new RE2(
      absl::StrReplaceAll(pattern, {{"<sign>", R"([ -/:-@\[-`{-~\x{a0}-\x{bf}\x{2000}-\x{2bff}])"},
                                    {"<letter>", R"([A-Za-z\x{c0}-\x{1fff}\x{2c00}-\x{ffff}])"}}),
      RE2::Quiet);
}

}  // namespace

Figure FigureOf(std::string_view text) {
  constexpr size_t kBytesMax = 64;
  if (text.size() > kBytesMax || std::ranges::none_of(text, absl::ascii_isdigit))
    return Figure::kNone;
  static const auto& time = *Compile(TimePattern());
  static const auto& number = *Compile(NumberPattern());
  const re2::StringPiece piece(text.data(), text.size());
  if (RE2::FullMatch(piece, time)) return Figure::kTime;
  // Four groups between points are an IP address.
  if (std::ranges::count(text, '.') == 3 && text.find(',') == text.npos) return Figure::kNone;
  return RE2::FullMatch(piece, number) ? Figure::kNumber : Figure::kNone;
}

void FigureSample::Add(std::string_view text) {
  constexpr size_t kValuesMax = 2'000;
  if (values_ == kValuesMax || text.empty() || text == first_word_) return;
  ++values_;
  static const auto& sortable = *Compile(R"(\d+|\d{4}[-/ ]?[QWM]?\d\d?|\d\d:\d\d(?::\d\d)?)");
  if (values_ == 1) width_ = text.size();
  if (width_ == text.size() && RE2::FullMatch({text.data(), text.size()}, sortable)) {
    ++sorted_;
    return;
  }
  width_ = 0;
  counts_.figures += std::exchange(sorted_, 0);
  const bool is_figure = FigureOf(text) != Figure::kNone;
  if (!is_figure && first_word_.empty()) first_word_ = text;
  ++(is_figure ? counts_.figures : counts_.words);
}

}  // namespace kvd::sql
