#include "server/monitor/history/load_history.h"

#include <gtest/gtest.h>

namespace kvd::monitor {
namespace {

constexpr uint64_t kStart = 1000 * kCoarseStepMillis;

v1::LoadStep StepAt(uint64_t number, uint32_t stores = 3) {
  v1::LoadStep step;
  step.set_end_ms(kStart + number * kStepMillis);
  step.set_stores(stores);
  step.set_errors(static_cast<double>(number));
  step.mutable_reads()->add_keys(number % 2 == 0 ? "even" : "odd");
  step.mutable_reads()->add_values(10);
  return step;
}

TEST(KeyWeights, ASampleKeepsTheSumOfEveryRange) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    KeyWeightSum sum;
    std::map<std::string, double> differences;
    double total = 0;
    for (uint64_t i = random.Between(1, 2000); i > 0; --i) {
      const std::string key = std::to_string(random.Below(1000));
      const double value = random.Chance(0.01) ? 500 : 1;
      sum.Add(key, value);
      differences[key] += value;
      total += value;
    }
    const v1::KeyWeights sample = sum.Sample(&random);
    ASSERT_LE(sample.keys_size(), 128);
    for (int i = 0; i < sample.keys_size(); ++i) differences.at(sample.keys(i)) -= sample.values(i);
    double error = 0;
    for (const auto& [key, difference] : differences)
      ASSERT_NEAR(error += difference, 0, total / 128) << seed;
    EXPECT_NEAR(error, 0, 0.01) << seed;
  }
}

TEST(LoadHistory, KeepsAnHourInDetailAndADayAsMeans) {
  LoadHistory history(1);
  for (uint64_t number = 1; number <= 9000; ++number) history.Add(StepAt(number));
  v1::GetLoadRequest request;
  EXPECT_EQ(history.Read(request).steps_size(), 360);
  EXPECT_FALSE(history.Read(request).steps(0).has_reads());
  request.set_coarse(true);
  EXPECT_EQ(history.Read(request).steps_size(), 288);
  request.set_keys(true);
  EXPECT_EQ(history.Read(request).steps_size(), 60);
  request.set_after_ms(StepAt(8970).end_ms());
  const v1::LoadStep last = history.Read(request).steps(0);
  EXPECT_EQ(last.stores(), 3U);
  EXPECT_NEAR(last.errors(), 8985.5, 1e-6);
  EXPECT_FLOAT_EQ(last.reads().values(1), 5);
}

TEST(LoadHistory, DiscardsTheFutureWhenTheClockIsSetBack) {
  LoadHistory history(1);
  for (uint64_t number : {1, 2, 50, 51, 3}) history.Add(StepAt(number));
  EXPECT_EQ(history.Read({}).steps_size(), 3);
}

TEST(LoadHistory, AMergeFillsGapsAndPrefersCompleteRecords) {
  LoadHistory isolated(1), restarted(2);
  for (uint64_t number : {1, 2}) isolated.Add(StepAt(number, 1));
  for (uint64_t number : {2, 3}) restarted.Add(StepAt(number, 2));
  v1::GetLoadResponse merged = isolated.Read({});
  MergeRecords({}, restarted.Read({}), &merged);
  ASSERT_EQ(merged.steps_size(), 3);
  EXPECT_EQ(merged.steps(0).stores(), 1U);
  EXPECT_EQ(merged.steps(1).stores(), 2U);
}

}  // namespace
}  // namespace kvd::monitor
