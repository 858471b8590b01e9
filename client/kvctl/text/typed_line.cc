#include "client/kvctl/text/typed_line.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"

namespace kvd::kvctl {
namespace {

constexpr std::string_view kBlanks = " \t";

// The length of the word at the start of `text` if it begins with a JSON object or array, else 0.
absl::StatusOr<size_t> JsonWordLength(std::string_view text) {
  if (!text.starts_with('{') && !text.starts_with('[')) return size_t{0};
  int depth = 0;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    char c = text[i];
    // Outside of a JSON string this is shell quoting, as in {\"a\":1}.
    if (c == '\\' && !in_string) return size_t{0};
    if (c == '\\') ++i;
    if (c == '"') in_string = !in_string;
    if (in_string) continue;
    if (c == '{' || c == '[') ++depth;
    if ((c != '}' && c != ']') || --depth > 0) continue;
    // Without quotes or spaces it needs no protection, and may be part of a key: {user}/"a b".
    if (text.find_first_of("\"' \t") > i) return size_t{0};
    return std::min(text.find_first_of(kBlanks, i), text.size());
  }
  if (text.substr(0, text.find_first_of(kBlanks)).find('"') == text.npos) return size_t{0};
  return absl::InvalidArgumentError("a JSON value is not closed; quote it if it is other text");
}

}  // namespace

absl::StatusOr<TypedWord> TakeTypedWord(std::string_view* line) {
  auto json = JsonWordLength(*line);
  if (!json.ok()) return json.status();
  TypedWord word{std::string(line->substr(0, *json))};
  char quote = '\0';
  size_t i = *json;
  for (; i < line->size(); ++i) {
    char c = (*line)[i];
    if (quote == '\0' && kBlanks.find(c) != kBlanks.npos) break;
    bool escapes = c == '\\' && quote != '\'' && i + 1 < line->size() &&
                   !absl::ascii_isalnum(static_cast<unsigned char>((*line)[i + 1]));
    if (quote != '\0' && c == quote) {
      quote = '\0';
    } else if (quote == '\0' && (c == '"' || c == '\'')) {
      quote = c;
      word.quoted = true;
    } else {
      word.text += escapes ? (*line)[++i] : c;
    }
  }
  if (quote != '\0') return absl::InvalidArgumentError("a quote is not closed");
  line->remove_prefix(i);
  return word;
}

absl::StatusOr<std::vector<TypedWord>> SplitTypedLine(std::string_view line, bool comments) {
  std::vector<TypedWord> words;
  while (true) {
    line.remove_prefix(std::min(line.find_first_not_of(kBlanks), line.size()));
    if (line.empty() || (comments && line.starts_with('#'))) return words;
    auto word = TakeTypedWord(&line);
    if (!word.ok()) return word.status();
    words.push_back(*std::move(word));
  }
}

}  // namespace kvd::kvctl
