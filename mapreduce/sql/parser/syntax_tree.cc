#include "mapreduce/sql/parser/syntax_tree.h"

#include <pg_query.h>
#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::sql {
namespace {

// libpg_query recurses once for each operator of a chain such as 1+1+1, without a check of its own.
constexpr size_t kOperatorCharactersMax = 8'000;
// Of the JSON form, in which an expression has two or three levels.
constexpr size_t kTreeDepthMax = 600;

bool BeginsCharacter(char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; }

absl::Status CheckText(const std::string& text) {
  for (size_t at = 0; at < text.size();) {
    size_t bytes = Utf8CharacterBytes(std::string_view(text).substr(at));
    if (bytes == 0 || text[at] == '\0')
      return ErrorAt(text, static_cast<int>(at), "the query has a zero byte or invalid UTF-8");
    at += bytes;
  }
  auto operators = static_cast<size_t>(std::count_if(text.begin(), text.end(), [](char c) {
    return std::string_view("+-*/%^<>=|&#~@:!?`").find(c) != std::string_view::npos;
  }));
  if (operators <= kOperatorCharactersMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "the query has ", operators, " operator characters, the limit is ", kOperatorCharactersMax));
}

// The parser reports errors in characters, from 1.
int OffsetOfCharacter(std::string_view text, int position) {
  size_t at = 0;
  for (; at < text.size(); ++at) {
    if (BeginsCharacter(text[at]) && --position == 0) break;
  }
  return position < 0 ? -1 : static_cast<int>(at);
}

// Skips the signs, parentheses and comments before the digits of a constant.
int64_t MagnitudeAt(std::string_view text, size_t at) {
  int comments = 0;
  for (; at < text.size() && (comments > 0 || !absl::ascii_isdigit(text[at])); ++at) {
    std::string_view pair = text.substr(at, 2);
    if (pair == "/*" || (pair == "*/" && comments > 0)) {
      comments += pair == "/*" ? 1 : -1;
      ++at;
    } else if (pair == "--" && comments == 0) {
      at = std::min(text.find_first_of("\r\n", at), text.size() - 1);
    }
  }
  int64_t magnitude = 0;
  std::from_chars(text.data() + std::min(at, text.size()), text.data() + text.size(), magnitude);
  return magnitude;
}

// The JSON of libpg_query 15 omits the value of an integer constant that is not positive.
void RestoreInteger(std::string_view text, Syntax* constant) {
  int location = constant->Location();
  for (Syntax& value : constant->children) {
    if (value.field != "ival" || !value.children.empty() || location < 0) continue;
    if (static_cast<size_t>(location) >= text.size() || text[location] != '-') continue;
    value.children.push_back(
        {.present = true, .field = "ival", .number = -MagnitudeAt(text, location)});
  }
}

Syntax Convert(simdjson::dom::element element, std::string_view text) {
  Syntax node{.present = true};
  simdjson::dom::object object;
  simdjson::dom::array array;
  std::string_view string;
  bool truth = false;
  if (element.get(object) == simdjson::SUCCESS) {
    for (auto [key, value] : object) {
      Syntax child = Convert(value, text);
      if (object.size() == 1 && absl::ascii_isupper(key[0])) {
        child.kind = key;
        if (key == "A_Const") RestoreInteger(text, &child);
        return child;
      }
      child.field = key;
      node.children.push_back(std::move(child));
    }
  } else if (element.get(array) == simdjson::SUCCESS) {
    for (simdjson::dom::element item : array) node.children.push_back(Convert(item, text));
  } else if (element.get(string) == simdjson::SUCCESS) {
    node.text = string;
  } else if (element.get(truth) == simdjson::SUCCESS) {
    node.number = truth ? 1 : 0;
  } else if (element.get(node.number) != simdjson::SUCCESS) {
    node.present = false;
  }
  return node;
}

absl::StatusOr<std::string> ParseToJson(const std::string& text) {
  PgQueryParseResult result = pg_query_parse(text.c_str());
  absl::StatusOr<std::string> json;
  if (result.error == nullptr) {
    json = result.parse_tree;
  } else {
    json = ErrorAt(text, OffsetOfCharacter(text, result.error->cursorpos), result.error->message);
  }
  pg_query_free_parse_result(result);
  return json;
}

}  // namespace

const Syntax& Syntax::operator[](std::string_view name) const {
  static const auto* absent = new Syntax;
  auto found = std::find_if(children.begin(), children.end(),
                            [name](const Syntax& child) { return child.field == name; });
  return found == children.end() ? *absent : *found;
}

int Syntax::Location() const {
  const Syntax& own = (*this)["location"];
  if (own && own.number >= 0) return static_cast<int>(own.number);
  for (const Syntax& child : children) {
    if (int location = child.Location(); location >= 0) return location;
  }
  return -1;
}

std::vector<std::string> Syntax::Strings() const {
  std::vector<std::string> strings;
  strings.reserve(children.size());
  for (const Syntax& child : children) strings.push_back(child["sval"].text);
  return strings;
}

absl::Status ErrorAt(std::string_view text, int offset, std::string_view message) {
  constexpr size_t kMessageBytesMax = 900;
  std::string shown = ToUtf8(message.substr(0, kMessageBytesMax));
  if (offset < 0) return absl::InvalidArgumentError(shown);
  std::string_view before = text.substr(0, offset);
  std::string_view line = before.substr(before.rfind('\n') + 1);
  return absl::InvalidArgumentError(
      absl::StrCat(shown, " (line ", std::count(before.begin(), before.end(), '\n') + 1,
                   ", column ", std::count_if(line.begin(), line.end(), BeginsCharacter) + 1, ")"));
}

absl::StatusOr<Syntax> ParseStatement(const std::string& text) {
  if (absl::Status valid = CheckText(text); !valid.ok()) return valid;
  auto json = ParseToJson(text);
  if (!json.ok()) return json.status();
  simdjson::dom::parser parser;
  simdjson::dom::element root;
  simdjson::error_code error = parser.allocate(json->size(), kTreeDepthMax);
  if (error == simdjson::SUCCESS) error = parser.parse(*json).get(root);
  if (error == simdjson::DEPTH_ERROR) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the query is nested too deeply: the limit is about ", kTreeDepthMax / 3, " levels"));
  }
  if (error != simdjson::SUCCESS) {
    return absl::InvalidArgumentError(
        absl::StrCat("the query cannot be parsed: ", simdjson::error_message(error)));
  }
  Syntax tree = Convert(root, text);
  const std::vector<Syntax>& statements = tree["stmts"].children;
  if (statements.empty()) return absl::InvalidArgumentError("the query is empty");
  if (statements.size() == 1) return statements[0]["stmt"];
  size_t second = text.find_first_not_of(" \t\r\n", statements[1]["stmt_location"].number);
  return ErrorAt(text, static_cast<int>(second),
                 absl::StrCat("a query must be one statement, not ", statements.size()));
}

}  // namespace kvd::sql
