#include "mapreduce/functions/query/syntax/syntax.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

bool IsOfName(char c) {
  return absl::ascii_isalnum(c) || !absl::ascii_isascii(c) || absl::StrContains("_@$.", c);
}

class QueryParser {
 public:
  explicit QueryParser(absl::string_view text) : rest_(text) { Advance(0); }

  absl::StatusOr<std::vector<Syntax>> Run() {
    std::vector<Syntax> list = List();
    std::string word = absl::AsciiStrToLower(rest_.substr(0, rest_.find_first_of(" (")));
    if (word == "in") Expected("an operator (instead of `in`, write X = 'a' or X = 'b')");
    if (word == "like") Expected("an operator (instead of `like`, write X ~ 'REGEX')");
    if (word == "group") Expected("a comma or the end (rows are grouped by the selected columns)");
    if (!rest_.empty())
      Expected("a comma or the end (a name with spaces or symbols needs double quotes)");
    if (!status_.ok()) return status_;
    return list;
  }

 private:
  static constexpr int kDepthMax = 32;

  void Advance(size_t bytes) { rest_ = absl::StripLeadingAsciiWhitespace(rest_.substr(bytes)); }
  // Ends the parse: nothing is left to take.
  void Expected(absl::string_view what) {
    status_.Update(absl::InvalidArgumentError(absl::StrCat(
        "expected ", what, " at ", rest_.empty() ? "the end" : Printable(FromAbsl(rest_), 24))));
    Advance(rest_.size());
  }
  bool Take(absl::string_view token) {
    if (!absl::StartsWithIgnoreCase(rest_, token)) return false;
    if (IsOfName(token[0]) && rest_.size() > token.size() && IsOfName(rest_[token.size()]))
      return false;
    Advance(token.size());
    return true;
  }
  void Need(absl::string_view token) {
    if (!Take(token)) Expected(token);
  }
  static Syntax Call(std::string name, std::vector<Syntax> arguments) {
    return {Syntax::Kind::kCall, std::move(name), std::move(arguments)};
  }

  // A position, such as $2, has its number as an argument, unlike a column that is named 2.
  static Syntax Column(const std::string& word) {
    if (!word.starts_with('$')) return {Syntax::Kind::kColumn, word};
    Syntax column{Syntax::Kind::kColumn, word.substr(1)};
    if (word.size() > 1 && std::all_of(word.begin() + 1, word.end(), absl::ascii_isdigit))
      column.arguments.push_back({Syntax::Kind::kNumber, column.text});
    return column;
  }

  std::vector<Syntax> List() {
    std::vector<Syntax> list;
    do {
      absl::string_view from = rest_;
      Syntax& item = list.emplace_back(Chain("or"));
      from.remove_suffix(rest_.size());
      item.name = item.kind == Syntax::Kind::kColumn
                      ? item.text
                      : std::string(absl::StripAsciiWhitespace(from));
      if (Take("as")) item.name = absl::StartsWith(rest_, "\"") ? Quoted() : Word();
    } while (Take(","));
    return list;
  }

  Syntax Chain(const std::string& word) {
    std::vector<Syntax> links;
    do {
      links.push_back(word == "or" ? Chain("and") : Negation());
    } while (Take(word));
    return links.size() == 1 ? std::move(links[0]) : Call(word, std::move(links));
  }

  Syntax Negation() {
    if (++depth_ > kDepthMax) Expected(absl::StrCat("at most ", kDepthMax, " levels"));
    Syntax made = Take("not") ? Call("not", {Negation()}) : Comparison();
    --depth_;
    return made;
  }

  Syntax Comparison() {
    Syntax left = Operand();
    for (std::string sign : {"<=", ">=", "!=", "<>", "==", "=", "<", ">", "~"}) {
      if (Take(sign)) return Call(sign == "!=" ? "<>" : sign, {left, Operand()});
    }
    if (!Take("is")) return left;
    Syntax test = Call("is null", {left});
    if (Take("not")) test = Call("not", {test});
    Need("null");
    return test;
  }

  Syntax Operand() {
    if (Take("(")) {
      Syntax inner = Chain("or");
      Need(")");
      return inner;
    }
    if (absl::StartsWith(rest_, "'")) return {Syntax::Kind::kText, Quoted()};
    if (absl::StartsWith(rest_, "\"")) return {Syntax::Kind::kColumn, Quoted()};
    if (Take("-")) return {Syntax::Kind::kNumber, "-" + Word()};
    for (const char* truth : {"true", "false"}) {
      if (Take(truth)) return {Syntax::Kind::kText, truth};
    }
    if (Take("null")) Expected("\"is null\" in place of null");
    std::string word = Word();
    if (absl::ascii_isdigit(word[0])) return {Syntax::Kind::kNumber, word};
    if (!Take("(")) return Column(word);
    Syntax call = Call(absl::AsciiStrToLower(word), {});
    if (call.text == "count" && Take("distinct")) call.text = "distinct";
    if (!Take("*") && !absl::StartsWith(rest_, ")")) call.arguments = List();
    Need(")");
    return call;
  }

  std::string Word() {
    std::string word(rest_.begin(), std::find_if_not(rest_.begin(), rest_.end(), IsOfName));
    if (word.empty()) Expected("a name, a number or a 'text'");
    Advance(word.size());
    return word;
  }

  // Two quotes within stand for one.
  std::string Quoted() {
    std::string text;
    for (size_t at = 1; at < rest_.size(); text += rest_[at++]) {
      if (rest_[at] != rest_[0] || (++at < rest_.size() && rest_[at] == rest_[0])) continue;
      Advance(at);
      return text;
    }
    Expected("a closing quote");
    return text;
  }

  absl::string_view rest_;
  absl::Status status_;
  int depth_ = 0;
};

}  // namespace

absl::StatusOr<std::vector<Syntax>> ParseList(std::string_view text) {
  return QueryParser(ToAbsl(text)).Run();
}

std::vector<std::string> ColumnNames(const std::vector<Syntax>& list) {
  std::vector<std::string> names;
  auto add = [&names](std::string name) {
    while (std::count(names.begin(), names.end(), name) > 0)
      absl::StrAppend(&name, "_", names.size() + 1);
    names.push_back(std::move(name));
  };
  for (const Syntax& item : list) {
    bool is_top = item.kind == Syntax::Kind::kCall && item.text == "top";
    if (!is_top) add(item.name);
    for (size_t i = 1; is_top && i < item.arguments.size(); ++i) add(item.arguments[i].name);
  }
  return names;
}

std::string QuotedName(const std::string& name) {
  return '"' + absl::StrReplaceAll(name, {{"\"", "\"\""}}) + '"';
}

}  // namespace kvd::mapreduce
