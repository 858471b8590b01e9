// Regular expressions: PostgreSQL's syntax, as far as RE2 can match it in linear time.
#include <re2/re2.h>

#include <cstring>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/functions/characters.h"
#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

constexpr size_t kRegexBytesMax = 16 << 10;

struct RegexRewrite {
  std::string_view postgres;
  std::string_view outside;  // RE2's form outside brackets; empty if it is the same
  std::string_view inside;
};

// RE2's own classes contain only ASCII characters.
constexpr RegexRewrite kRegexRewrites[] = {{R"(\w)", R"([\pL\p{Nd}_])", R"(\pL\p{Nd}_)"},
                                           {R"(\W)", R"([^\pL\p{Nd}_])", ""},
                                           {R"(\s)", "[[:space:]]", "[:space:]"},
                                           {R"(\S)", "[[:^space:]]", "[:^space:]"},
                                           {R"(\b)", R"(\x08)", R"(\x08)"},
                                           {R"(\B)", R"(\\)", R"(\\)"},
                                           {R"(\y)", R"(\b)", ""},
                                           {R"(\Y)", R"(\B)", ""},
                                           {R"(\Z)", R"(\z)", ""},
                                           {"[:alpha:]", "", R"(\pL)"},
                                           {"[:alnum:]", "", R"(\pL\p{Nd})"},
                                           {"[:upper:]", "", R"(\p{Lu}\p{Lt})"},
                                           {"[:lower:]", "", R"(\p{Ll})"}};

class Regex {
 public:
  Regex(std::string_view pattern, std::string_view flags) {
    RE2::Options options;
    options.set_log_errors(false);
    options.set_dot_nl(true);
    for (char flag : flags) {
      if (flag == 'g') {
        global_ = true;
      } else if (flag == 'i' || flag == 'c') {
        options.set_case_sensitive(flag == 'c');
      } else {
        error_ = "invalid regular expression option: " + Printable({&flag, 1}) +
                 " (the options are c, g and i)";
        return;
      }
    }
    if (pattern.size() > kRegexBytesMax) {
      error_ = "regular expression is too complex: it has " + std::to_string(pattern.size()) +
               " bytes, and the limit is " + std::to_string(kRegexBytesMax);
      return;
    }
    std::string translated = Translate(pattern);
    // The longest match is POSIX's rule, but it would ignore non-greedy quantifiers.
    options.set_longest_match(greedy_);
    compiled_.emplace(translated, options);
    if (!compiled_->ok()) error_ = ToUtf8(compiled_->error().substr(0, 200));
    if (!error_.empty())
      error_ = "invalid regular expression " + Printable(pattern) + ": " + error_;
  }

  // Empty if the expression is valid, which the other methods require.
  const std::string& error() const { return error_; }
  bool global() const { return global_; }
  size_t groups() const { return static_cast<size_t>(compiled_->NumberOfCapturingGroups()); }

  // Finds the first match from byte `from` on, and its first groups. A group that takes no part in
  // the match has no data.
  bool Find(std::string_view text, size_t from, std::span<re2::StringPiece> match) const {
    re2::StringPiece subject(text.empty() ? "" : text.data(), text.size());
    return from <= text.size() && compiled_->Match(subject, from, text.size(), RE2::UNANCHORED,
                                                   match.data(), static_cast<int>(match.size()));
  }

 private:
  std::string Translate(std::string_view pattern) {
    std::string out;
    bool inside = false;  // brackets
    bool quantifier = false;
    while (!pattern.empty()) {
      std::string_view token = pattern.substr(0, TokenBytes(pattern, inside));
      pattern.remove_prefix(token.size());
      if (quantifier && token == "?") greedy_ = false;
      quantifier = !inside && token.size() == 1 && std::strchr("*+?}", token[0]) != nullptr;
      if (inside && token == "[" && (pattern.starts_with('.') || pattern.starts_with('='))) {
        error_ = "collating elements and equivalence classes are not supported";
      }
      std::string_view rewritten;
      for (const RegexRewrite& rewrite : kRegexRewrites) {
        if (rewrite.postgres == token) rewritten = inside ? rewrite.inside : rewrite.outside;
      }
      out += rewritten.empty() ? token : rewritten;
      inside = inside ? token != "]" : token[0] == '[';
    }
    return out;
  }

  static size_t TokenBytes(std::string_view pattern, bool inside) {
    if (pattern[0] == '\\') return 2;
    if (inside) {
      size_t end = pattern.starts_with("[:") ? pattern.find(":]", 2) : std::string_view::npos;
      return end == std::string_view::npos ? 1 : end + 2;
    }
    // A ] at the beginning of brackets is a literal.
    for (std::string_view opening : {"[^]", "[]"}) {
      if (pattern.starts_with(opening)) return opening.size();
    }
    return 1;
  }

  std::optional<RE2> compiled_;
  std::string error_;
  bool global_ = false;
  bool greedy_ = true;
};

// Of the second argument. Null if the context has failed.
const Regex* PrepareRegex(Call& call, std::string_view flags, bool allow_global) {
  const auto& regex = Prepared<Regex>(call, call[1].bytes(), flags);
  if (!regex.error().empty()) {
    call.context.Fail(regex.error());
  } else if (regex.global() && !allow_global) {
    call.context.Fail("only regexp_replace() supports the \"global\" option");
  } else {
    return &regex;
  }
  return nullptr;
}

// Iterates over the matches in a text, without overlaps.
class RegexMatches {
 public:
  // Starts at character `start`, from 1, and captures the groups up to `last_group`.
  RegexMatches(const Regex& regex, std::string_view text, int64_t start, size_t last_group)
      : regex_(regex), text_(text.empty() ? "" : text), match_(last_group + 1) {
    from_ = PrefixBytes(text_, start - 1);
    if (from_ == text_.size() && start - 1 > CountCharacters(text_)) ++from_;
  }

  bool Next() {
    if (!regex_.Find(text_, from_, match_)) return false;
    from_ = end();
    if (match_[0].empty()) from_ += from_ < text_.size() ? PrefixBytes(text_.substr(from_), 1) : 1;
    return true;
  }

  size_t begin() const { return text_.empty() ? 0 : match_[0].data() - text_.data(); }
  size_t end() const { return begin() + match_[0].size(); }
  // NULL if the group takes no part in the match, or is not captured.
  Value group(size_t index) const {
    if (index >= match_.size() || match_[index].data() == nullptr) return {};
    return Value::Bytes({match_[index].data(), match_[index].size()});
  }

 private:
  const Regex& regex_;
  std::string_view text_;
  std::vector<re2::StringPiece> match_;
  size_t from_ = 0;
};

bool CheckRegexParameter(std::string_view name, int64_t value, int64_t least, Context& context) {
  if (value >= least) return true;
  context.Fail("invalid value for parameter " + Printable(name) + ": " + std::to_string(value));
  return false;
}

Value TestRegex(Call& call, std::string_view flags, bool negated) {
  const Regex* regex = PrepareRegex(call, flags, false);
  if (regex == nullptr) return {};
  return Value::Boolean(regex->Find(call[0].bytes(), 0, {}) != negated);
}

Value RegexSubstring(Call& call) {
  const Regex* regex = PrepareRegex(call, "", false);
  if (regex == nullptr) return {};
  size_t group = std::min<size_t>(regex->groups(), 1);
  RegexMatches matches(*regex, call[0].bytes(), 1, group);
  return matches.Next() ? matches.group(group) : Value();
}

// (text, pattern, start, n, flags, subexpr)
Value RegexSubstr(Call& call) {
  int64_t start = IntegerOr(call, 2, 1);
  int64_t occurrence = IntegerOr(call, 3, 1);
  int64_t subexpression = IntegerOr(call, 5, 0);
  if (!CheckRegexParameter("start", start, 1, call.context) ||
      !CheckRegexParameter("n", occurrence, 1, call.context) ||
      !CheckRegexParameter("subexpr", subexpression, 0, call.context)) {
    return {};
  }
  const Regex* regex = PrepareRegex(call, TextOr(call, 4, ""), false);
  if (regex == nullptr) return {};
  auto group = static_cast<size_t>(subexpression);
  if (group == 1 && regex->groups() == 0) group = 0;
  if (group > regex->groups()) return {};
  RegexMatches matches(*regex, call[0].bytes(), start, group);
  for (; occurrence > 0; --occurrence) {
    if (!matches.Next()) return {};
  }
  return matches.group(group);
}

// The parts between the matches, as a JSON array. An empty match separates only within a part.
Value SplitByRegex(Call& call) {
  const Regex* regex = PrepareRegex(call, TextOr(call, 2, ""), false);
  if (regex == nullptr) return {};
  const std::string_view text = call[0].bytes();
  std::string parts = "[";
  size_t begin = 0;
  for (RegexMatches matches(*regex, text, 1, 0); matches.Next();) {
    if (matches.begin() == text.size() || matches.end() == begin) continue;
    AppendJsonString(text.substr(begin, matches.begin() - begin), &parts);
    parts += ", ";
    begin = matches.end();
  }
  AppendJsonString(text.substr(begin), &parts);
  return call.context.arena.Copy(parts += ']');
}

// Expands \1 to \9, \& and \\. Stops when the result is too long.
void AppendReplacement(std::string_view replacement, const RegexMatches& matches,
                       std::string* out) {
  for (size_t i = 0; i < replacement.size() && out->size() <= kTextBytesMax; ++i) {
    char escaped = replacement[i] == '\\' && i + 1 < replacement.size() ? replacement[i + 1] : '\0';
    if (escaped == '&' || (escaped >= '1' && escaped <= '9')) {
      Value group = matches.group(escaped == '&' ? 0 : static_cast<size_t>(escaped - '0'));
      if (!group.is_null()) out->append(group.bytes());
      ++i;
    } else {
      out->push_back(replacement[i]);
      if (escaped == '\\') ++i;
    }
  }
}

// An `occurrence` of 0 replaces all matches. Without one, the flags decide.
Value ReplaceMatches(Call& call, int64_t start, std::optional<int64_t> occurrence,
                     std::string_view flags) {
  if (!CheckRegexParameter("start", start, 1, call.context) ||
      !CheckRegexParameter("n", occurrence.value_or(0), 0, call.context)) {
    return {};
  }
  const Regex* regex = PrepareRegex(call, flags, true);
  if (regex == nullptr) return {};
  int64_t wanted = occurrence.value_or(regex->global() ? 0 : 1);
  std::string_view text = call[0].bytes();
  bool has_escapes = call[2].bytes().find('\\') != std::string_view::npos;
  RegexMatches matches(*regex, text, start, has_escapes ? std::min<size_t>(regex->groups(), 9) : 0);
  std::string result;
  size_t copied = 0;
  for (int64_t number = 1; result.size() <= kTextBytesMax && matches.Next(); ++number) {
    if (number < wanted) continue;
    result += text.substr(copied, matches.begin() - copied);
    AppendReplacement(call[2].bytes(), matches, &result);
    copied = matches.end();
    if (wanted != 0) break;
  }
  if (!CheckTextBytes(result.size() + text.size() - copied, call.context)) return {};
  return call.context.arena.Copy(result.append(text.substr(copied)));
}

}  // namespace

void AddRegexFunctions(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("~", {kText, kText}, kBoolean, [](Call& c) { return TestRegex(c, "", false); });
  catalog.Add("!~", {kText, kText}, kBoolean, [](Call& c) { return TestRegex(c, "", true); });
  catalog.Add("~*", {kText, kText}, kBoolean, [](Call& c) { return TestRegex(c, "i", false); });
  catalog.Add("!~*", {kText, kText}, kBoolean, [](Call& c) { return TestRegex(c, "i", true); });
  catalog.AddOptional("regexp_like", {kText, kText, kText}, 2, kBoolean,
                      [](Call& c) { return TestRegex(c, TextOr(c, 2, ""), false); });
  catalog.AddOptional("regexp_split_to_table", {kText, kText, kText}, 2, kJson, SplitByRegex);
  catalog.Add("substring", {kText, kText}, kText, RegexSubstring);
  catalog.AddOptional("regexp_substr", {kText, kText, kBigint, kBigint, kText, kBigint}, 2, kText,
                      RegexSubstr);
  catalog.AddOptional("regexp_replace", {kText, kText, kText, kText}, 3, kText,
                      [](Call& c) { return ReplaceMatches(c, 1, std::nullopt, TextOr(c, 3, "")); });
  catalog.AddOptional(
      "regexp_replace", {kText, kText, kText, kBigint, kBigint, kText}, 4, kText, [](Call& c) {
        return ReplaceMatches(c, c[3].integer, IntegerOr(c, 4, 1), TextOr(c, 5, ""));
      });
}

}  // namespace kvd::sql
