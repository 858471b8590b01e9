#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <random>

#include "absl/strings/str_format.h"
#include "mapreduce/dataflow/aggregate/aggregator.h"

namespace kvd::mapreduce {
namespace {

using ::testing::HasSubstr;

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

TEST(NumberAggregates, SumsAreExactInAnyOrder) {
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

TEST(NumberAggregates, SumsOutgrow64Bits) {
  const std::vector<std::string> values(30, "999999999.999999999");
  for (bool halves : {false, true})
    EXPECT_EQ(Folded(AggregatorKind::kSum, values, halves), "29999999999.99999997");
}

TEST(NumberAggregates, AnEmptyStateChangesNoExtreme) {
  EXPECT_EQ(Folded(AggregatorKind::kMin, {"9e399"}, true), "9e+399");
  EXPECT_EQ(Folded(AggregatorKind::kMax, {"-9e399"}, true), "-9e+399");
}

TEST(NumberAggregates, ExtremesAreGivenBack) {
  std::vector<std::string> values = {"0.3", "0.30000000000000004", "-1e-30", "0.29999999999999999"};
  for (bool halves : {false, true}) {
    EXPECT_EQ(Folded(AggregatorKind::kMax, values, halves), "0.30000000000000004");
    EXPECT_EQ(Folded(AggregatorKind::kMin, values, halves), "-0.000000000000000000000000000001");
    EXPECT_EQ(Folded(AggregatorKind::kMin, {"1e50", "1e60"}, halves), "1e+50");
  }
}

TEST(NumberAggregates, TheStoredFormDependsOnTheNumberAlone) {
  Aggregator sum({AggregatorKind::kSum});
  AggregateState state;
  sum.Init(&state);
  std::string stored;
  for (const char* value : {"1", "1e-30", "-1e-30", "1e40", "-1e40"})
    ASSERT_TRUE(sum.Add(&state, value).ok());
  sum.Encode(state, &stored);
  sum.Destroy(&state);
  EXPECT_EQ(stored, "\x04");
}

// Stores of cluster version 1 can't read such states.
TEST(NumberAggregates, IsRefusedWhereOthersCantReadIt) {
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
