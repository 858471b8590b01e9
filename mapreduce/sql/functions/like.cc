// LIKE and ILIKE. The earliest match of each part between two % is always the best one, so there is
// no backtracking across parts.
#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/functions/characters.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

class LikePattern {
 public:
  LikePattern(std::string_view pattern, std::string_view /*unused*/) {
    for (size_t i = 0; i < pattern.size(); ++i) {
      Literals& part = parts_.back();
      if (pattern[i] == '%') {
        parts_.emplace_back(1);
      } else if (pattern[i] == '_') {
        part.emplace_back();
      } else if (pattern[i] == '\\' && ++i == pattern.size()) {
        valid_ = false;
      } else {
        part.back().push_back(pattern[i]);
        longest_literal_ = std::max(longest_literal_, static_cast<int64_t>(part.back().size()));
      }
    }
    for (const std::string& literal : parts_.back()) last_characters_ += CountCharacters(literal);
    last_characters_ += static_cast<int64_t>(parts_.back().size()) - 1;
  }

  bool valid() const { return valid_; }

  // The result is meaningless if `budget`, in bytes, becomes negative.
  bool Matches(std::string_view text, int64_t* budget) const {
    if (!TakePrefix(parts_[0], &text)) return false;
    if (parts_.size() == 1) return text.empty();
    for (size_t i = 1; i + 1 < parts_.size(); ++i) {
      if (!TakeThrough(parts_[i], &text, budget)) return false;
    }
    const Literals& last = parts_.back();
    if (last.size() == 1) return text.ends_with(last[0]);
    text.remove_prefix(PrefixBytes(text, CountCharacters(text) - last_characters_));
    return TakePrefix(last, &text) && text.empty();
  }

 private:
  // Texts, possibly empty, with one arbitrary character between each two.
  using Literals = std::vector<std::string>;

  // Removes a match from the front of `text`. On a mismatch, `text` is unspecified.
  static bool TakePrefix(const Literals& literals, std::string_view* text) {
    for (size_t i = 0; i < literals.size(); ++i) {
      if (i > 0 && text->empty()) return false;
      if (i > 0) TakeCharacter(text);
      if (!text->starts_with(literals[i])) return false;
      text->remove_prefix(literals[i].size());
    }
    return true;
  }

  // Removes everything up to the end of the earliest match.
  bool TakeThrough(const Literals& literals, std::string_view* text, int64_t* budget) const {
    for (std::string_view rest = *text;; TakeCharacter(&rest)) {
      size_t candidate = FindBytes(rest, literals[0]);
      if (candidate == std::string_view::npos) return false;
      rest.remove_prefix(candidate);
      *text = rest;
      if (TakePrefix(literals, text)) return true;
      if (text->empty()) return false;  // a later candidate is also too short
      *budget -= text->data() - rest.data() + longest_literal_;
      if (*budget < 0) return false;
    }
  }

  std::vector<Literals> parts_ = {Literals(1)};  // separated by %
  int64_t last_characters_ = 0;                  // the length of a match of the last part
  int64_t longest_literal_ = 0;
  bool valid_ = true;
};

template <bool kIgnoreCase, bool kNegated>
Value MatchLike(Call& call) {
  Value text = call[0];
  Value pattern = call[1];
  if (kIgnoreCase) {
    text = ChangeCase(text.bytes(), LetterCase::kLower, call.context);
    pattern = ChangeCase(pattern.bytes(), LetterCase::kLower, call.context);
    if (text.is_null() || pattern.is_null()) return {};
  }
  const auto& prepared = Prepared<LikePattern>(call, pattern.bytes());
  if (prepared.valid()) {
    int64_t budget = kComparedBytesMax;
    bool matches = prepared.Matches(text.bytes(), &budget);
    return budget < 0 ? FailTooComplex("LIKE", call.context) : Value::Boolean(matches != kNegated);
  }
  return call.context.Fail("LIKE pattern must not end with escape character: " +
                           Printable(call[1].bytes()));
}

// Rewrites a pattern with its own escape character to one with the backslash.
Value ConvertLikeEscape(Call& call) {
  std::string_view escape = call[1].bytes();
  if (CountCharacters(escape) > 1) {
    return call.context.Fail("invalid escape string " + Printable(escape) +
                             ": it must be empty or one character");
  }
  std::string pattern;
  bool escaped = false;
  for (std::string_view rest = call[0].bytes(); !rest.empty() && pattern.size() <= kTextBytesMax;) {
    std::string_view character = TakeCharacter(&rest);
    bool is_escape = !escaped && character == escape;
    if (is_escape || (!escaped && character == "\\")) pattern += '\\';
    if (!is_escape) pattern += character;
    escaped = is_escape;
  }
  return TextResult(pattern, call.context);
}

}  // namespace

void AddLikeOperators(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("~~", {kText, kText}, kBoolean, MatchLike<false, false>);
  catalog.Add("!~~", {kText, kText}, kBoolean, MatchLike<false, true>);
  catalog.Add("~~*", {kText, kText}, kBoolean, MatchLike<true, false>);
  catalog.Add("!~~*", {kText, kText}, kBoolean, MatchLike<true, true>);
  catalog.Add("like_escape", {kText, kText}, kText, ConvertLikeEscape);
}

}  // namespace kvd::sql
