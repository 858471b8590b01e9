// How much room the steps need in which a nearly full disk's database is compacted.
#include "server/storage/engine/compaction_plan.h"

#include "gtest/gtest.h"

namespace kvd::storage {
namespace {

TEST(CompactionPlan, StepsEndWhereFilesDo) {
  auto steps = PlanCompactions({{6, "m", "t", 20}, {6, "a", "f", 10}}, 6);
  ASSERT_EQ(steps.size(), 2u);
  EXPECT_EQ(steps[0].first_key, "a");
  EXPECT_EQ(steps[0].last_key, "f");
  EXPECT_EQ(steps[0].bytes, 10u);
  EXPECT_LT(steps[1].first_key, "g");
  EXPECT_EQ(steps[1].last_key, "t");
  EXPECT_EQ(steps[1].bytes, 20u);
  EXPECT_FALSE(steps[1].merges);
  EXPECT_TRUE(PlanCompactions({}, 6).empty());
}

// New keys often lie behind all others.
TEST(CompactionPlan, StepsCoverWhatLiesBesideTheLowestLevel) {
  auto steps = PlanCompactions({{0, "a", "b", 5}, {0, "w", "z", 5}, {1, "f", "h", 1}}, 1);
  ASSERT_EQ(steps.size(), 2u);
  EXPECT_EQ(steps[0].first_key, "a");
  EXPECT_EQ(steps[1].last_key, "z");
  EXPECT_EQ(steps[1].bytes, 5u);
  EXPECT_TRUE(steps[1].merges);
}

// A large database has much in its upper levels: only what overlaps is read for a step.
TEST(CompactionPlan, CountsOnlyWhatOverlaps) {
  auto steps = PlanCompactions(
      {{5, "a", "c", 7}, {5, "d", "g", 8}, {6, "a", "b", 10}, {6, "c", "e", 20}, {6, "f", "h", 40}},
      5);
  ASSERT_EQ(steps.size(), 5u);
  EXPECT_EQ(steps[0].bytes, 7u + 10 + 20);
  EXPECT_EQ(steps[2].last_key, "e");
  EXPECT_EQ(steps[2].bytes, 8u + 20 + 40);
  EXPECT_EQ(steps[4].bytes, 40u);
  EXPECT_FALSE(steps[4].merges);
}

// The files of level 0 overlap each other, and all that do are compacted together.
TEST(CompactionPlan, TakesTheLargestOfTheLevelsSteps) {
  auto steps = PlanCompactions({{0, "a", "d", 100},
                                {0, "c", "z", 100},
                                {4, "a", "j", 30},
                                {4, "l", "y", 50},
                                {6, "a", "j", 500},
                                {6, "m", "z", 10}},
                               4);
  ASSERT_EQ(steps.size(), 3u);
  EXPECT_EQ(steps[0].bytes, 30u + 500);
  EXPECT_EQ(steps[1].bytes, 200u + 30 + 50);
}

// They are cut there so that each overlaps little of the next level.
TEST(CompactionPlan, FlushedFilesGoToTheBaseLevelFirst) {
  auto steps = PlanCompactions({{0, "a", "z", 3}, {6, "a", "m", 50}, {6, "n", "z", 50}}, 5);
  ASSERT_EQ(steps.size(), 2u);
  EXPECT_EQ(steps[0].bytes, 50u);
  EXPECT_TRUE(steps[0].merges);
  EXPECT_EQ(PlanCompactions({{0, "a", "z", 3}, {0, "a", "z", 4}}, 6).size(), 1u);
}

}  // namespace
}  // namespace kvd::storage
