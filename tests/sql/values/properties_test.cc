// Properties of random values, with fixed seeds.
#include <gtest/gtest.h>

#include <bit>
#include <random>
#include <sstream>

#include "mapreduce/sql/values/interval.h"
#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/numeric_sum.h"
#include "mapreduce/sql/values/order.h"
#include "tests/sql/values/calls.h"

namespace kvd::sql {
namespace {

using enum Type;

constexpr Type kValueTypes[] = {kBoolean, kBigint,    kNumeric,     kDouble,   kText,
                                kDate,    kTimestamp, kTimestampTz, kInterval, kJson};

class SqlValueProperties : public testing::Test {
 protected:
  int64_t Between(int64_t low, int64_t high) {
    return low + static_cast<int64_t>(random_() % static_cast<uint64_t>(high - low + 1));
  }
  // Of any magnitude.
  int64_t AnyInteger() { return static_cast<int64_t>(random_()) >> Between(0, 63); }
  std::string_view OneOf(std::initializer_list<std::string_view> choices) {
    return choices.begin()[random_() % choices.size()];
  }
  std::string Word(std::string_view alphabet, int64_t bytes_max) {
    std::string word(static_cast<size_t>(Between(0, bytes_max)), ' ');
    for (char& c : word) c = alphabet[random_() % alphabet.size()];
    return word;
  }

  std::string AnyJson(int depth) {
    int64_t kind = Between(depth < 2 ? 0 : 2, 3);
    if (kind > 1) return std::string(OneOf({"1", "1.0", "10", "null", R"("1.0")", R"("\"\n")"}));
    std::string json = kind == 0 ? "[" : "{";
    for (int64_t left = Between(0, 2); left > 0; --left) {
      if (kind == 1) json += "\"" + Word("ab", 1) + "\":";
      json += AnyJson(depth + 1) + (left > 1 ? "," : "");
    }
    return json + (kind == 0 ? "]" : "}");
  }

  Value AnyNumeric() {
    int64_t digits_max = Between(0, 1) == 0 ? 2 : 25;
    std::string text(OneOf({"0", "-0"}));
    text += Word("0019", digits_max) + ".";
    text += Word("0019", digits_max);
    return ParseNumeric(text, context_);
  }

  // Equal values with different forms are frequent.
  Value AnyValue(Type type) {
    switch (type) {
      case kBoolean: return Value::Integer(Between(0, 1));
      case kBigint: return Value::Integer(AnyInteger());
      case kNumeric: return AnyNumeric();
      case kDouble:
        if (Between(0, 1) == 0) return Value::Double(std::bit_cast<double>(random_()));
        return ParseValue(type, OneOf({"0", "-0", "NaN", "-NaN", "inf", "-inf", "1"}), context_);
      case kDate: return Value::Integer(Between(-719162, 2932896));
      case kInterval:
        return MakeInterval({Between(-1, 1), Between(-1, 1) * 30,
                             Between(0, 1) == 0 ? AnyInteger() : Between(-1, 1) * 2592000000000},
                            context_);
      case kText: return context_.arena.Copy(Word({"\0\1a\xff", 4}, 4));
      case kJson: return ParseValue(type, AnyJson(0), context_);
      default: return Value::Integer(Between(-62135500000000000, 253402200000000000));
    }
  }

  std::string Mutated(std::string text) {
    for (int64_t left = Between(1, 3); left > 0; --left) {
      size_t position = random_() % (text.size() + 1);
      std::string inserted = Word("0999 .:-+eT\"\\[]{},%_(\xc3\xff", Between(0, 4) == 0 ? 20 : 1);
      text.replace(position, random_() % 3, inserted);
    }
    return text;
  }

  static std::string KeyOf(Type type, const Value& value, SortOrder order = {}) {
    std::string key;
    AppendKey(type, value, order, &key);
    return key;
  }
  std::string TextOf(Type type, const Value& value) { return OutcomeOf(type, value, context_); }

  std::mt19937_64 random_{1};
  Context context_ = BerlinContext();
};

int SignOf(int number) { return number < 0 ? -1 : number > 0 ? 1 : 0; }

TEST_F(SqlValueProperties, KeysHaveTheOrderOfValues) {
  for (Type type : kValueTypes) {
    for (int i = 0; i < 3000; ++i) {
      Value a = AnyValue(type);
      Value b = AnyValue(type);
      SortOrder order{i % 2 == 0, i % 4 < 2};
      std::string a_key = KeyOf(type, a, order);
      std::string b_key = KeyOf(type, b, order);
      int expected = SignOf(Compare(type, a, b)) * (order.descending ? -1 : 1);
      ASSERT_EQ(SignOf(a_key.compare(b_key)), expected)
          << TextOf(type, a) << " " << TextOf(type, b);
      ASSERT_EQ(a_key.starts_with(b_key), expected == 0);
      ASSERT_EQ(KeyOf(type, {}, order) < a_key, order.nulls_first);
    }
  }
}

TEST_F(SqlValueProperties, TakeKeyRemovesOneKey) {
  for (Type type : kValueTypes) {
    for (int i = 0; i < 1000; ++i) {
      Value value = i == 0 ? Value() : AnyValue(type);
      std::string key = KeyOf(type, value) + "rest";
      std::string_view in = key;
      Value taken = TakeKey(type, &in, context_.arena);
      ASSERT_EQ(in, "rest") << TextOf(type, value);
      if (IsKeyExact(type) || type == kDouble) {
        ASSERT_EQ(KeyOf(type, taken), KeyOf(type, value));
      }
      std::string_view truncated(key.data(), random_() % (key.size() - 4));
      TakeKey(type, &truncated, context_.arena);
      ASSERT_EQ(truncated, "");
    }
  }
}

TEST_F(SqlValueProperties, TextFormsRoundTrip) {
  for (Type type : kValueTypes) {
    for (int i = 0; i < 3000; ++i) {
      Value value = AnyValue(type);
      std::string text = TextOf(type, value);
      Value parsed = ParseValue(type, text, context_);
      ASSERT_EQ(TextOf(type, parsed), text);
      ASSERT_EQ(Compare(type, parsed, value), 0) << text;
    }
  }
}

TEST_F(SqlValueProperties, NumericOperationsAgree) {
  for (int i = 0; i < 3000; ++i) {
    Value a = AnyNumeric();
    Value b = AnyNumeric();
    SCOPED_TRACE(TextOf(kNumeric, a) + " " + TextOf(kNumeric, b));
    ASSERT_EQ(NumericSign(SubtractNumeric(a, b, context_)), SignOf(Compare(kNumeric, a, b)));
    if (NumericSign(b) == 0) continue;
    Value quotient = DivideNumeric(a, b, 0, Rounding::kTowardZero, context_);
    Value restored =
        AddNumeric(MultiplyNumeric(quotient, b, context_), ModuloNumeric(a, b, context_), context_);
    ASSERT_EQ(Compare(kNumeric, restored, a), 0);
    ASSERT_EQ(restored.has_bytes(), ParseNumeric(TextOf(kNumeric, restored), context_).has_bytes());
  }
  EXPECT_EQ(context_.error, "");
}

TEST_F(SqlValueProperties, NumericSumEqualsRepeatedAddition) {
  for (int i = 0; i < 500; ++i) {
    NumericSum sum;
    Value expected = Value::Integer(0);
    for (int64_t left = Between(0, 20); left > 0; --left) {
      Value term = i % 2 == 0 ? AnyNumeric() : Value::Decimal(AnyInteger(), i % 3);
      sum.Add(term);
      expected = AddNumeric(expected, term, context_);
    }
    ASSERT_EQ(TextOf(kNumeric, sum.Total(context_)), TextOf(kNumeric, expected));
  }
  EXPECT_EQ(context_.error, "");
}

TEST_F(SqlValueProperties, ParsersReturnAValueOrAnError) {
  const std::string names[] = {"a", "b"};
  const Type types[] = {kNumeric, kJson};
  for (Type type : kValueTypes) {
    for (int i = 0; i < 3000; ++i) {
      std::string text = Mutated(TextOf(type, AnyValue(type)));
      Context context = BerlinContext();
      Value value = ParseValue(type, text, context);
      ASSERT_EQ(value.is_null(), context.failed()) << text;
      if (!context.failed()) {
        std::string printed = TextOf(type, value);
        ASSERT_EQ(Reprint(type, printed), printed) << text;
      }
      if (type != kJson) continue;
      Context row_context;
      Value fields[2];
      ReadJsonFields(text, names, types, row_context, fields);
      if (context.error.starts_with("invalid input")) {
        ASSERT_TRUE(row_context.failed()) << text;
      }
    }
  }
}

constexpr std::string_view kFunctionNames =
    "(cast) + - * / % ^ abs sign round trunc ceil floor div sqrt exp ln log numeric int2 greatest "
    "|| concat_ws length lower initcap substring left right btrim strpos replace split_part lpad "
    "rpad repeat reverse translate ascii chr md5 ~~ ~~* like_escape ~ regexp_replace regexp_substr "
    "-> ->> #> ? @> jsonb_array_length jsonb_extract_path_text extract date_part date_trunc "
    "date_bin timezone age make_date make_timestamp to_timestamp to_char to_date";

TEST_F(SqlValueProperties, FunctionsReturnAValidValueOrAnError) {
  std::istringstream names{std::string(kFunctionNames)};
  for (std::string name; names >> name;) {
    ASSERT_FALSE(FindFunctions(name).empty()) << name;
    for (const Function& function : FindFunctions(name)) {
      for (int i = 0; i < 50; ++i) {
        std::vector<std::string> arguments;
        for (Type type : function.arguments) {
          std::string text = TextOf(type, AnyValue(type));
          if (type == kText) {
            text = OneOf({"", "ä€", "epoch", "week", "UTC", "{a,0}", "YYYY-MM TZH", "2020-1 +1"});
            if (i % 2 == 0) text = Mutated(text);
          } else if (type == kBigint) {
            text = OneOf({"0", "1", "2", "-1", "-9223372036854775808", "9223372036854775807"});
          }
          arguments.push_back(text);
        }
        std::string outcome = CallWithTexts(function, arguments);
        if (outcome == "NULL" || outcome.starts_with("ERROR: ")) continue;
        ASSERT_EQ(Reprint(function.result, outcome), outcome)
            << name << " " << testing::PrintToString(arguments);
      }
    }
  }
}

}  // namespace
}  // namespace kvd::sql
