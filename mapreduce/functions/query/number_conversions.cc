#include "mapreduce/functions/query/number_conversions.h"

#include <cmath>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "mapreduce/dataflow/aggregate/number.h"
#include "mapreduce/dataflow/aggregate/number_key.h"
#include "mapreduce/functions/query/conversion.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

sql::Value CellNumberText(std::string_view cell, NumberStyle style, const std::string& name,
                          sql::Context& context) {
  if (style == NumberStyle::kPlain) {
    std::string_view plain = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(cell)));
    if (!ParseShortNumber(plain).is_null()) return sql::Value::Bytes(plain);
  }
  auto text = ReadNumber(cell, style);
  if (!text.ok()) return context.Fail(absl::StrCat(name, ": ", text.status().message()));
  return context.arena.Copy(*text);
}

// NULL if ParseNumber rejects the text.
sql::Value NumericOf(std::string_view text, sql::Context& context) {
  if (sql::Value number = ParseShortNumber(text); !number.is_null()) return number;
  auto number = ParseNumber(text);
  return number.ok() ? context.arena.Keep(number->value()) : sql::Value();
}

// Only a map function other than `select` can emit a text that is not a number.
sql::Value NumericOrFailure(std::string_view text, sql::Context& context) {
  sql::Value number = NumericOf(text, context);
  return number.is_null() ? context.Fail(std::string(ParseNumber(text).status().message()))
                          : number;
}

std::string ShortestText(const sql::Value& number) {
  std::string text;
  AppendNumber(number, &text);
  return text;
}

double NearestDouble(std::string_view number) {
  double value = 0;
  return absl::SimpleAtod(ToAbsl(number), &value) ? value : NAN;
}

sql::Value RoundedText(double number, sql::Context& context) {
  return context.arena.Copy(absl::StrFormat("%.15g", number));
}

}  // namespace

sql::ExpressionPtr NumberText(sql::ExpressionPtr cell, NumberStyle style, const std::string& name) {
  return Conversion("number_text", sql::Type::kText, std::move(cell),
                    [style, name](std::string_view text, sql::Context& context) {
                      return CellNumberText(text, style, name, context);
                    });
}

sql::ExpressionPtr NumberValue(sql::ExpressionPtr cell, NumberStyle style,
                               const std::string& name) {
  auto convert = [style, name](std::string_view text, sql::Context& context) {
    if (style == NumberStyle::kPlain) {
      if (sql::Value number = NumericOf(text, context); !number.is_null()) return number;
    }
    sql::Value plain = CellNumberText(text, style, name, context);
    return plain.is_null() ? plain : NumericOf(plain.bytes(), context);
  };
  return Conversion("number_value", sql::Type::kNumeric, std::move(cell), convert);
}

sql::ExpressionPtr NumberConstant(const std::string& text) {
  sql::Context context;
  return sql::MakeConstant(sql::Type::kNumeric, NumericOf(text, context));
}

sql::ExpressionPtr ShortestNumber(sql::ExpressionPtr number) {
  auto convert = [](std::string_view text, sql::Context& context) {
    // Rounding may exceed the limit.
    return context.arena.Keep(
        CellNumberText(ShortestText(NumericOf(text, context)), NumberStyle::kPlain, "", context));
  };
  return Conversion("number", sql::Type::kText, std::move(number), convert);
}

sql::ExpressionPtr NumericOfText(sql::ExpressionPtr number) {
  return Conversion("numeric", sql::Type::kNumeric, std::move(number), NumericOrFailure);
}

sql::ExpressionPtr DoubleOfText(sql::ExpressionPtr number) {
  auto convert = [](std::string_view text, sql::Context& context) {
    if (NumericOrFailure(text, context).is_null()) return sql::Value();
    return sql::Value::Double(NearestDouble(text));
  };
  return Conversion("double", sql::Type::kDouble, std::move(number), convert);
}

sql::ExpressionPtr NumberKeyOfText(sql::ExpressionPtr number) {
  auto convert = [](std::string_view text, sql::Context& context) {
    auto key = NumberKey(text);
    return key.ok() ? context.arena.Copy(*key) : context.Fail(std::string(key.status().message()));
  };
  return Conversion("number_key", sql::Type::kText, std::move(number), convert);
}

sql::ExpressionPtr TextOfNumeric(sql::ExpressionPtr number) {
  return OwnedCall("text", sql::Type::kText, {std::move(number)},
                   [](sql::Call& call) { return call.context.arena.Copy(ShortestText(call[0])); });
}

sql::ExpressionPtr TextOfDouble(sql::ExpressionPtr number) {
  return OwnedCall("text", sql::Type::kText, {std::move(number)},
                   [](sql::Call& call) { return RoundedText(call[0].real, call.context); });
}

sql::ExpressionPtr TextOfMean(sql::ExpressionPtr sum, sql::ExpressionPtr count) {
  return OwnedCall(
      "mean", sql::Type::kText, {std::move(sum), std::move(count)}, [](sql::Call& call) {
        return RoundedText(
            NearestDouble(ShortestText(call[0])) / static_cast<double>(call[1].integer),
            call.context);
      });
}

sql::ExpressionPtr TextOfNumberKey(sql::ExpressionPtr key) {
  return Conversion(
      "text", sql::Type::kText, std::move(key),
      [](std::string_view bytes, sql::Context&) { return sql::Value::Bytes(ShownKey(bytes)); });
}

}  // namespace kvd::mapreduce
