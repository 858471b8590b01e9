#include "mapreduce/sql/functions/json_path.h"

#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

bool TakeJsonStep(Scanner& in, JsonPath* path) {
  in.SkipSpaces();
  bool quoted = in.Take('"');
  std::string_view ends = quoted ? "\"" : "\",{}";
  std::string& step = *path->steps.emplace_back("");
  size_t significant = 0;  // without trailing spaces that are neither quoted nor escaped
  bool literal = quoted;
  while (!in.done() && ends.find(in.peek()) == std::string_view::npos) {
    bool escaped = in.Take('\\');
    if (in.done()) return false;
    step.push_back(in.peek());
    in.rest.remove_prefix(1);
    if (quoted || escaped || !IsAsciiSpace(step.back())) significant = step.size();
    literal = literal || escaped;
  }
  step.resize(significant);
  if (quoted ? !in.Take('"') : step.empty()) return false;
  if (!literal && AsciiLowered(step) == "null") path->steps.back().reset();
  in.SkipSpaces();
  return true;
}

}  // namespace

JsonPath::JsonPath(std::string_view text, std::string_view /*unused*/) {
  Scanner in{TrimSpaces(text)};
  if (!in.Take('{')) return;
  in.SkipSpaces();
  if (in.peek() != '}') {
    do {
      if (!TakeJsonStep(in, this)) return;
    } while (in.Take(','));
  }
  valid = in.Take('}') && in.done();
}

const JsonPath& JsonPathOf(Call& call) {
  const auto& path = Prepared<JsonPath>(call, call[1].bytes());
  if (!path.valid) call.context.Fail("malformed array literal: " + Printable(call[1].bytes()));
  return path;
}

std::optional<int64_t> JsonIndexOf(std::string_view step) {
  Scanner in{step};
  in.SkipSpaces();
  bool negative = in.TakeMinus();
  std::string_view digits = in.TakeDigits();
  if (digits.empty() || !in.done()) return std::nullopt;
  return negative ? -DigitsValue(digits) : DigitsValue(digits);
}

std::string QuotedJson(std::string_view text) {
  std::string quoted;
  AppendJsonString(text, &quoted);
  return quoted;
}

}  // namespace kvd::sql
