#include "client/kvctl/text/sql_text.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/typed_line.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "re2/re2.h"

namespace kvd::kvctl {
namespace {

// Removes up to `count` characters from the start of `text`, and returns them.
std::string_view TakeCharacters(std::string_view* text, size_t count) {
  size_t bytes = 0;
  for (; count > 0 && bytes < text->size(); --count)
    bytes += std::max<size_t>(1, Utf8CharacterBytes(text->substr(bytes)));
  std::string_view taken = text->substr(0, bytes);
  text->remove_prefix(bytes);
  return taken;
}

bool BeginsStatement(std::string_view line) {
  // `explain` in lower case is also a command of kvctl.
  static const RE2 start(R"((?:(?i:select|with|create)|EXPLAIN|Explain)\b|)"
                         R"((?i:explain(?:\s*\(|\s+(?:select|with|create|analyze|verbose)\b)))",
                         RE2::Latin1);
  re2::StringPiece text(line.data(), line.size());
  return RE2::Consume(&text, start);
}

}  // namespace

std::string EscapeControls(std::string_view text, bool backslashes) {
  std::string out;
  while (!text.empty()) {
    const size_t bytes = Utf8CharacterBytes(text);
    const std::string_view character = text.substr(0, std::max<size_t>(1, bytes));
    text.remove_prefix(character.size());
    const auto first = static_cast<unsigned char>(character[0]);
    // Terminals also interpret U+0080 to U+009F.
    const bool c1 = bytes == 2 && first == 0xc2 && static_cast<unsigned char>(character[1]) < 0xa0;
    if (c1) {
      out += Escape(character.substr(0, 1)) + Escape(character.substr(1));
    } else if (bytes == 0 || first < ' ' || first == 0x7f || (backslashes && first == '\\')) {
      out += Escape(character);
    } else {
      out += character;
    }
  }
  return out;
}

std::string MarkPosition(std::string_view statement, std::string_view message) {
  constexpr size_t kContextMax = 60;  // characters on each side of the caret
  static const RE2 position(R"(\(line ([1-9]\d*), column ([1-9]\d*)\)$)", RE2::Latin1);
  size_t line = 0;
  size_t column = 0;
  if (!RE2::PartialMatch(std::string(message), position, &line, &column)) return "";
  std::vector<std::string> lines = absl::StrSplit(ToAbsl(statement), '\n');
  if (line > lines.size()) return "";
  std::string& text = lines[line - 1];
  if (text.ends_with('\r')) text.pop_back();
  std::replace(text.begin(), text.end(), '\t', ' ');
  std::string_view rest = text;
  const size_t shown = std::min(column - 1, kContextMax);
  std::string before = TakeCharacters(&rest, column - 1 - shown).empty() ? "  " : "  ...";
  before += EscapeControls(TakeCharacters(&rest, shown));
  const std::string after = EscapeControls(TakeCharacters(&rest, kContextMax));
  return absl::StrCat("\n", before, after, rest.empty() ? "" : "...", "\n",
                      std::string(WidthOf(before), ' '), "^");
}

std::optional<std::vector<std::string>> SplitSqlLine(
    std::string_view line, const std::function<bool(const std::string& option)>& takes_value) {
  std::vector<std::string> words;
  bool after_sql = false;
  bool is_value = false;
  while (true) {
    line = FromAbsl(absl::StripLeadingAsciiWhitespace(ToAbsl(line)));
    if (line.empty()) return std::nullopt;
    const bool is_sql = !after_sql && (line.starts_with("sql ") || line.starts_with("sql\t"));
    if (!is_value && !is_sql && !line.starts_with('-')) break;
    auto word = TakeTypedWord(&line);
    if (!word.ok()) return std::nullopt;
    if (!is_value && word->text == "--") continue;
    after_sql = after_sql || (is_sql && !is_value);
    is_value = !is_value && !is_sql && takes_value(word->text);
    words.push_back(std::move(word->text));
  }
  // No statement begins with a quote, so it is quoted as a whole, as on a command line.
  if (after_sql ? line.starts_with('"') || line.starts_with('\'') : !BeginsStatement(line))
    return std::nullopt;
  if (!after_sql) words.insert(words.begin(), "sql");
  words.emplace_back("--");
  words.emplace_back(line);
  return words;
}

}  // namespace kvd::kvctl
