// Limits, other differences from PostgreSQL, and the reading of JSON rows.
#include <gtest/gtest.h>

#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/jsonb.h"
#include "tests/sql/values/calls.h"

namespace kvd::sql {
namespace {

using enum Type;

std::string Repeated(std::string_view unit, size_t count) {
  std::string text;
  for (size_t i = 0; i < count; ++i) text += unit;
  return text;
}

TEST(SqlValueLimits, NumericHasAThousandDigits) {
  const std::string overflow = "ERROR: value overflows numeric format";
  EXPECT_EQ(Reprint(kNumeric, "1e999"), "1" + std::string(999, '0'));
  EXPECT_EQ(Reprint(kNumeric, "-1e-1000"), "-0." + std::string(999, '0') + "1");
  for (const char* text : {"1e1000", "1e-1001", "1e99999999999999999999"}) {
    EXPECT_PRED2(IsOutcome, Reprint(kNumeric, text), overflow);
  }
  EXPECT_PRED2(IsOutcome, Reprint(kNumeric, "NaN"), "ERROR: type numeric does not support NaN");
  const CallCase cases[] = {
      {"*", {kNumeric, kNumeric}, {"1e500", "1e500"}, overflow},
      {"*", {kNumeric, kNumeric}, {"1e-600", "1e-600"}, overflow},
      {"round", {kNumeric, kBigint}, {"1.5", "9223372036854775807"}, overflow},
      {"round", {kNumeric, kBigint}, {"9e999", "-9223372036854775808"}, "0"},
      {"numeric", {kNumeric, kBigint, kBigint}, {"99.994", "4", "2"}, "99.99"},
      {"numeric", {kNumeric, kBigint, kBigint}, {"99.995", "4", "2"}, "ERROR: numeric field"},
      {"log", {kDouble, kDouble}, {"10", "1000"}, "3"},
      {"(root)", {kNumeric}, {"20000.000"}, "141.421"}};
  ExpectCalls(cases);
}

TEST(SqlValueLimits, YearsAreFrom1To9999) {
  const CallCase cases[] = {
      {"+", {kDate, kBigint}, {"9999-12-30", "1"}, "9999-12-31"},
      {"+", {kDate, kBigint}, {"9999-12-31", "1"}, "ERROR: date out of range"},
      {"-", {kDate, kBigint}, {"0001-01-01", "1"}, "ERROR: date out of range"},
      {"-", {kDate, kBigint}, {"2000-01-01", "-9223372036854775808"}, "ERROR: date out of range"},
      {"+", {kTimestampTz, kInterval}, {"9999-12-31 23:00", "1 h"}, "ERROR: timestamp out of"},
      {"+", {kTimestampTz, kInterval}, {"2000-01-01", "2147483647 d"}, "ERROR: timestamp out of"},
      {"*", {kInterval, kDouble}, {"1000 years", "3"}, "ERROR: interval out of range"},
      {"to_timestamp", {kDouble}, {"Infinity"}, "ERROR: timestamp out of range"}};
  ExpectCalls(cases);
}

// PostgreSQL's text ends before the sign in these cases.
TEST(SqlValueLimits, ATrailingSignFollowsMissingDecimals) {
  const CallCase cases[] = {
      {"to_char", {kDouble, kText}, {"-1e308", "990.9MI"}, "###.-"},
      {"to_char", {kDouble, kText}, {"-1e14", "FM999999999999999.9MI"}, "100000000000000.-"},
      {"to_char", {kDouble, kText}, {"-Infinity", "999999999.9S"}, " Infinity-"},
      {"to_char", {kDouble, kText}, {"NaN", "FM990.0%"}, "NaN%"},
  };
  ExpectCalls(cases);
}

TEST(SqlValueLimits, UnknownSyntaxIsAnError) {
  EXPECT_PRED2(IsOutcome, Reprint(kDate, "01/02/2020"), "ERROR: invalid input syntax");
  EXPECT_PRED2(IsOutcome, Reprint(kInterval, "1h30"), "ERROR: invalid input syntax");
  const CallCase cases[] = {
      {"to_char", {kTimestamp, kText}, {"2020-01-01", "DDth"}, "ERROR: unsupported pattern"},
      {"to_char", {kTimestamp, kText}, {"2020-01-01", "IDDD"}, "ERROR: unsupported pattern"},
      {"to_date", {kText, kText}, {"2020 1", "YYYY Q"}, "ERROR: pattern \"Q\" is only supported"},
      {"to_date", {kText, kText}, {"2020-01-02", "YYYY-MM"}, "ERROR: trailing characters"},
      {"to_date", {kText, kText}, {"01-02", "MM-DD"}, "ERROR: the year is missing"},
      {"~", {kText, kText}, {"aa", "(a)\\1"}, "ERROR: invalid regular expression"},
      {"~", {kText, kText}, {"a", "[[.a.]]"}, "ERROR: invalid regular expression"}};
  ExpectCalls(cases);
}

TEST(SqlValueLimits, TimeZonesComeOnlyFromTheDatabase) {
  EXPECT_EQ(FindTimeZone("europe/BERLIN").value().name(), "Europe/Berlin");
  for (const char* name : {"", "Europe", "localtime", "Europe/../UTC", "/usr/share/zoneinfo/UTC",
                           "file:UTC", "right/UTC"}) {
    EXPECT_FALSE(FindTimeZone(name).has_value()) << name;
  }
}

TEST(SqlValueLimits, LongResultsAreErrors) {
  const std::string error = "ERROR: requested length too large";
  const std::string huge = "9223372036854775807";
  const std::string long_text(kTextBytesMax / 2 + 1, 'a');
  const CallCase cases[] = {
      {"repeat", {kText, kBigint}, {"abcd", huge}, error},
      {"repeat", {kText, kBigint}, {"", huge}, ""},
      {"lpad", {kText, kBigint}, {"a", huge}, error},
      {"||", {kText, kText}, {long_text, long_text}, error},
      {"replace", {kText, kText, kText}, {"aa", "a", long_text}, error},
      {"regexp_replace", {kText, kText, kText, kText}, {"aaa", "a", long_text, "g"}, error}};
  ExpectCalls(cases);
  EXPECT_PRED2(IsOutcome, Reprint(kJson, "[" + Repeated("1e999,", 9000) + "1]"), error);
}

TEST(SqlValueLimits, MatchingIsBounded) {
  const std::string text(100000, 'a');
  const std::string part(20000, 'a');
  const CallCase cases[] = {
      {"~~", {kText, kText}, {text, Repeated("%a", 1000) + "%b%"}, "false"},
      {"~~", {kText, kText}, {text, "%" + part + "_b%"}, "ERROR: LIKE is too complex"},
      {"@>",
       {kJson, kJson},
       {"[" + Repeated("[1], ", 20000) + "[2, 3]]", "[" + Repeated("[], ", 3) + "[3]]"},
       "true"},
      {"@>",
       {kJson, kJson},
       {"[" + Repeated("[1], ", 20000) + "[2]]", "[[\"" + part + "\"]]"},
       "ERROR: jsonb containment is too complex"}};
  ExpectCalls(cases);
}

TEST(SqlValueLimits, JsonDepth) {
  std::string deepest = std::string(kJsonDepthMax, '[') + std::string(kJsonDepthMax, ']');
  EXPECT_EQ(Reprint(kJson, deepest), deepest);
  EXPECT_PRED2(IsOutcome, Reprint(kJson, "[" + deepest + "]"), "ERROR: JSON is nested more deeply");
}

TEST(SqlValueLimits, AnInvalidByteIsOneCharacter) {
  const CallCase cases[] = {{"length", {kText}, {"\xe2\x82ä\xff"}, "4"},
                            {"upper", {kText}, {"\xe4ä"}, "\xe4Ä"},
                            {"reverse", {kText}, {"ä\xc3"}, "\xc3ä"},
                            {"~~", {kText, kText}, {"\xf0\x9f", "__"}, "true"}};
  ExpectCalls(cases);
}

std::string ReadRow(std::string_view text) {
  const std::string names[] = {"n", "t", "j"};
  const Type types[] = {kBigint, kText, kJson};
  Context context;
  Value values[3];
  ReadJsonFields(text, names, types, context, values);
  std::string row = OutcomeOf(types[0], values[0], context);
  for (size_t i = 1; i < 3 && !context.failed(); ++i) {
    row += "|" + OutcomeOf(types[i], values[i], context);
  }
  return row;
}

TEST(SqlJsonRows, Fields) {
  EXPECT_EQ(ReadRow(R"( {"j":"x","t":"a\tb","n":"12","other":[{"n":1e9999}]} )"), "12|a\tb|\"x\"");
  EXPECT_EQ(ReadRow(R"({"\u006e":1e2,"t":{"b":1,"a":2},"j":null})"),
            R"(100|{"a": 2, "b": 1}|NULL)");
  EXPECT_EQ(ReadRow(R"({"n":"x","n":2,"t":"a","t":null})"), "2|NULL|NULL");
  EXPECT_EQ(ReadRow(R"({"t":"null"})"), "NULL|null|NULL");
  EXPECT_EQ(ReadRow(R"({"n":1.5})"),
            R"(ERROR: field "n": invalid input syntax for type bigint: "1.5")");
  EXPECT_PRED2(IsOutcome, ReadRow("[1]"), "ERROR: the value is not a JSON object");
  for (const char* text : {R"({"n":1,"x":tru})", R"({"n":1}{})", R"({"n":1)", R"({"x":[1}})"}) {
    EXPECT_PRED2(IsOutcome, ReadRow(text), "ERROR: invalid input syntax for type json");
  }
}

TEST(SqlJsonRows, Elements) {
  Context context;
  Value array = ParseValue(kJson, R"(["a\"]", null, [1,2]])", context);
  std::string elements;
  for (bool as_text : {false, true}) {
    for (const Value& element : JsonElements(array, as_text, context)) {
      elements += OutcomeOf(kText, element, context) + "|";
    }
  }
  EXPECT_EQ(elements, R"("a\"]"|null|[1, 2]|a"]|NULL|[1, 2]|)");
  EXPECT_TRUE(JsonElements(Value::Bytes("{}"), false, context).empty());
  EXPECT_EQ(context.error, "cannot extract elements from an object");
}

}  // namespace
}  // namespace kvd::sql
