#include "mapreduce/functions/query/text_conversions.h"

#include <re2/re2.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "mapreduce/functions/query/conversion.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

sql::Value TextOrNull(std::string_view text) {
  return text.empty() ? sql::Value() : sql::Value::Bytes(text);
}

}  // namespace

sql::ExpressionPtr TrimmedCell(sql::ExpressionPtr cell) {
  return Conversion("trim", sql::Type::kText, std::move(cell),
                    [](std::string_view text, sql::Context&) {
                      return TextOrNull(FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text))));
                    });
}

sql::ExpressionPtr MatchesPattern(sql::ExpressionPtr cell, std::shared_ptr<const RE2> pattern) {
  return Conversion(
      "matches", sql::Type::kBoolean, std::move(cell),
      [pattern = std::move(pattern)](std::string_view text, sql::Context&) {
        return sql::Value::Boolean(RE2::PartialMatch({text.data(), text.size()}, *pattern));
      });
}

sql::ExpressionPtr FirstCapture(sql::ExpressionPtr cell, std::shared_ptr<const RE2> pattern) {
  auto convert = [pattern = std::move(pattern)](std::string_view text, sql::Context&) {
    re2::StringPiece groups[2];
    int wanted = std::min(pattern->NumberOfCapturingGroups(), 1);
    if (!pattern->Match({text.data(), text.size()}, 0, text.size(), RE2::UNANCHORED, groups,
                        wanted + 1))
      return sql::Value();
    return TextOrNull({groups[wanted].data(), groups[wanted].size()});
  };
  return Conversion("match", sql::Type::kText, std::move(cell), convert);
}

}  // namespace kvd::mapreduce
