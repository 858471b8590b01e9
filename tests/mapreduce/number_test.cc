#include "mapreduce/dataflow/aggregate/number.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/number_codec.h"
#include "mapreduce/sql/values/order.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

using ::testing::HasSubstr;

std::string Normal(std::string_view text, bool wide = true) {
  auto number = ParseNumber(text, wide);
  if (!number.ok()) return std::string(FromAbsl(number.status().message()));
  std::string out;
  AppendNumber(number->value(), &out);
  return out;
}

std::string Encoded(std::string_view text) {
  std::string bytes;
  EncodeNumber(ParseNumber(text)->value(), &bytes);
  return bytes;
}

TEST(Number, ShortestTextIsGivenBack) {
  EXPECT_EQ(Normal("0"), "0");
  EXPECT_EQ(Normal("-0"), "0");
  EXPECT_EQ(Normal("007"), "7");
  EXPECT_EQ(Normal("+12.50"), "12.5");
  EXPECT_EQ(Normal(" -0.000000001 \n"), "-0.000000001");
  EXPECT_EQ(Normal("1.0000000000000000000000"), "1");
  EXPECT_EQ(Normal("1000000000000000000000e-3"), "1000000000000000000");
  EXPECT_EQ(Normal("1.5e3"), "1500");
  EXPECT_EQ(Normal("25E-2"), "0.25");
  EXPECT_EQ(Normal("0e99999999999"), "0");
  EXPECT_EQ(Normal("18446744073709551615"), "18446744073709551615");
  EXPECT_EQ(Normal("99999999999999999999.999999999"), "99999999999999999999.999999999");
  EXPECT_EQ(Normal("123456789"), "123456789");
  EXPECT_EQ(Normal("1234567890"), "1234567890");
}

TEST(Number, WhatIsNoNumberIsNamed) {
  for (const char* text : {"", " ", "-", "+", ".", ".5", "1.", "1.e3", "1e", "1e+", "0x10", "1 2",
                           "1,5", "nan", "inf", "--1", "1.2.3", "12a"}) {
    auto value = ParseNumber(text);
    ASSERT_FALSE(value.ok()) << text;
    EXPECT_EQ(value.status().code(), absl::StatusCode::kInvalidArgument);
    EXPECT_THAT(std::string(value.status().message()), HasSubstr(Printable(text)));
  }
}

TEST(Number, ClusterVersion1HasNarrowLimits) {
  for (const std::string& text : {std::string("100000000000000000000"), std::string("-1e20"),
                                  std::string("1e99999"), std::string(100'000, '9')})
    EXPECT_THAT(Normal(text, /*wide=*/false), HasSubstr("1e20"));
  for (const char* text : {"0.0000000001", "1e-10"})
    EXPECT_THAT(Normal(text, /*wide=*/false), HasSubstr("nine decimal places"));
  EXPECT_EQ(Normal("0.1000000000000", /*wide=*/false), "0.1");
}

TEST(Number, NumbersOfDoublesKeepTheirDigits) {
  for (const char* text : {"0.30000000000000004", "-1.2345678901234567e-50",
                           "602214076000000000000000", "1.7976931348623157e+308", "5e-324",
                           "99999999999999999999.999999999", "100000000000000000000"}) {
    EXPECT_EQ(Normal(text), text);
  }
  EXPECT_EQ(Normal("1.2345678901234567e-05"), "0.000012345678901234567");
  EXPECT_EQ(Normal("1e25"), "10000000000000000000000000");
  EXPECT_EQ(Normal("0." + std::string(60, '6')), "0." + std::string(39, '6') + "7");
  EXPECT_EQ(Normal("0.10000000000"), "0.1");
  EXPECT_THAT(Normal("1e401"), HasSubstr("400 places from the point"));
  EXPECT_THAT(Normal("0x10"), HasSubstr("\"0x10\" is not a decimal number"));
  EXPECT_THAT(Normal("nan"), HasSubstr("not a decimal number"));
}

// Stores of different versions exchange these bytes.
TEST(Number, EncodingsAreThoseOfReleases) {
  const std::pair<const char*, const char*> cases[] = {
      {"0", "00"},
      {"1.000", "04"},
      {"-1", "02"},
      {"12.50", "81e8eda1ba01"},
      {"-0.000000001", "03"},
      {"9223372036854775808", "80808080808080808004"},
      {"42535295865117307932921825928.971026431", "fdffffffffffffffffffffffffffffffffff01"},
      {"42535295865117307932921825928.971026432",
       "800000010539e0b00036f1f28806fdfa1c1fe7f7790000002a"},
      {"-1e-10", "800001030105f5e100"},
      {"1e50", "8000000a01000186a0"}};
  for (auto [text, hex] : cases) EXPECT_EQ(absl::BytesToHexString(Encoded(text)), hex) << text;
}

TEST(Number, DecodingRestoresTheValue) {
  std::mt19937_64 random(7);
  for (int i = 0; i < 20'000; ++i) {
    std::string text = random() % 2 == 0 ? "-" : "";
    for (size_t n = 1 + random() % 45; n > 0; --n) absl::StrAppend(&text, random() % 10);
    const int spread = i % 10 == 0 ? 300 : 15;
    absl::StrAppend(&text, "e", static_cast<int>(random() % (uint64_t{2} * spread)) - spread);
    const std::string bytes = Encoded(text);
    std::string_view rest = bytes;
    std::optional<OwnedNumeric> back = DecodeNumber(&rest);
    ASSERT_TRUE(back && rest.empty()) << text;
    ASSERT_EQ(sql::Compare(sql::Type::kNumeric, back->value(), ParseNumber(text)->value()), 0)
        << text;
    rest = std::string_view(bytes).substr(0, bytes.size() - 1);
    EXPECT_FALSE(DecodeNumber(&rest)) << text;
  }
}

TEST(Number, AnyBytesDecodeOrAreRefused) {
  std::mt19937_64 random(8);
  int decoded = 0;
  for (int i = 0; i < 100'000; ++i) {
    const bool wide = i % 2 == 0;
    std::string bytes("\x80\0", wide ? 2 : 0);
    for (size_t n = random() % 22; n > 0; --n)
      bytes.push_back(static_cast<char>(wide ? random() % 5 : random() | 0x80));
    bytes.push_back(static_cast<char>(random()));
    std::string_view rest = bytes;
    std::optional<OwnedNumeric> number = DecodeNumber(&rest);
    if (!number) continue;
    ++decoded;
    bytes.clear();
    EncodeNumber(number->value(), &bytes);
    rest = bytes;
    std::optional<OwnedNumeric> again = DecodeNumber(&rest);
    ASSERT_TRUE(again);
    EXPECT_EQ(sql::Compare(sql::Type::kNumeric, again->value(), number->value()), 0);
  }
  EXPECT_GT(decoded, 10'000);
}

}  // namespace
}  // namespace kvd::mapreduce
