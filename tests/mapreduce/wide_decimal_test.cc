#include "mapreduce/dataflow/aggregate/wide_decimal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <random>

#include "absl/strings/str_format.h"
#include "mapreduce/dataflow/aggregate/aggregator.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

using ::testing::HasSubstr;

std::string Normal(std::string_view text) {
  auto number = ParseNumber(text);
  if (!number.ok()) return std::string(FromAbsl(number.status().message()));
  std::string out;
  AppendNumber(*number, &out);
  return out;
}

// Of all values, folded one by one, or as states of two halves.
std::string Folded(AggregatorKind kind, const std::vector<std::string>& values, bool halves) {
  Aggregator aggregator({kind});
  AggregateState all;
  aggregator.Init(&all);
  for (size_t part = 0; part < 2; ++part) {
    AggregateState half;
    aggregator.Init(&half);
    for (size_t i = 0; i < values.size(); ++i) {
      if (i % 2 != part) continue;
      absl::Status added = aggregator.Add(halves ? &half : &all, values[i]);
      EXPECT_TRUE(added.ok()) << added;
    }
    std::string stored;
    aggregator.Encode(half, &stored);
    absl::Status merged = halves ? aggregator.Merge(&all, stored) : absl::OkStatus();
    EXPECT_TRUE(merged.ok()) << merged;
    aggregator.Destroy(&half);
  }
  std::string out;
  aggregator.Render(all, &out);
  aggregator.Destroy(&all);
  return out;
}

TEST(WideDecimal, NumbersOfDoublesKeepTheirDigits) {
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

TEST(WideDecimal, SumsAreExactInAnyOrder) {
  EXPECT_EQ(Folded(AggregatorKind::kSum, {"0.1", "0.2", "0.30000000000000004"}, false),
            "0.60000000000000004");
  EXPECT_EQ(Folded(AggregatorKind::kSum, {"1e300", "1", "-1e300", "1e-20"}, false),
            "1.00000000000000000001");
  std::mt19937_64 random(3);
  std::vector<std::string> values;
  for (int i = 0; i < 2'000; ++i) {
    uint64_t bits = random();
    double value = 0;
    std::memcpy(&value, &bits, sizeof(value));
    if (value == value && value - value == 0) values.push_back(absl::StrFormat("%.17g", value));
  }
  std::string sum = Folded(AggregatorKind::kSum, values, false);
  for (int i = 0; i < 5; ++i) {
    std::shuffle(values.begin(), values.end(), random);
    EXPECT_EQ(Folded(AggregatorKind::kSum, values, i % 2 == 0), sum);
  }
  size_t count = values.size();
  for (size_t i = 0; i < count; ++i)
    values.push_back(values[i][0] == '-' ? values[i].substr(1) : "-" + values[i]);
  EXPECT_EQ(Folded(AggregatorKind::kSum, values, true), "0");
}

TEST(WideDecimal, ExtremesAreGivenBack) {
  std::vector<std::string> values = {"0.3", "0.30000000000000004", "-1e-30", "0.29999999999999999"};
  for (bool halves : {false, true}) {
    EXPECT_EQ(Folded(AggregatorKind::kMax, values, halves), "0.30000000000000004");
    EXPECT_EQ(Folded(AggregatorKind::kMin, values, halves), "-0.000000000000000000000000000001");
    EXPECT_EQ(Folded(AggregatorKind::kMin, {"1e50", "1e60"}, halves), Normal("1e50"));
  }
}

// What comes back into the range of a Decimal is stored as one.
TEST(WideDecimal, TheStoredFormDependsOnTheNumberAlone) {
  Aggregator sum({AggregatorKind::kSum});
  AggregateState state;
  sum.Init(&state);
  std::string stored;
  for (const char* value : {"1", "1e-30", "-1e-30", "1e40", "-1e40"})
    ASSERT_TRUE(sum.Add(&state, value).ok());
  sum.Encode(state, &stored);
  sum.Destroy(&state);
  std::string one;
  EncodeDecimal(kDecimalUnit, &one);
  EXPECT_EQ(stored, one);
}

TEST(WideDecimal, AnyBytesDecodeOrAreRefused) {
  std::mt19937_64 random(9);
  for (int i = 0; i < 100'000; ++i) {
    std::string bytes("\x80\0", 2);
    for (size_t n = random() % 16; n > 0; --n) bytes.push_back(static_cast<char>(random() % 5));
    std::string_view rest = bytes;
    ExactNumber number;
    if (!DecodeNumber(&rest, &number)) continue;
    std::string again;
    EncodeNumber(number, &again);
    EXPECT_EQ(again, bytes.substr(0, bytes.size() - rest.size()));
  }
}

// Stores of cluster version 1 can't read such states.
TEST(WideDecimal, IsRefusedWhereOthersCantReadIt) {
  AggregatorSpec spec{AggregatorKind::kMax};
  spec.wide = false;
  Aggregator max(spec);
  AggregateState state;
  max.Init(&state);
  EXPECT_THAT(std::string(max.Add(&state, "0.30000000000000004").message()),
              HasSubstr("nine decimal places"));
  max.Destroy(&state);
}

}  // namespace
}  // namespace kvd::mapreduce
