#include <sched.h>
#include <sys/resource.h>

#include <thread>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/background_pace.h"
#include "proto/foundation/runtime/yield_budget.h"

namespace kvd {
namespace {

TEST(BackgroundPace, TheShareFallsToTheFloorAsThePressureRises) {
  constexpr Duration kUnit = milliseconds(2);
  EXPECT_EQ(BackgroundSleep(0, 0.25, kUnit, kUnit), Duration::zero());
  EXPECT_EQ(BackgroundSleep(0.5, 0.25, kUnit, kUnit), kUnit);
  EXPECT_EQ(BackgroundSleep(1, 0.25, kUnit, kUnit), 3 * kUnit);
  EXPECT_EQ(BackgroundSleep(1, 1, kUnit, kUnit), Duration::zero());
}

TEST(BackgroundPace, TimeWithoutACpuCountsAsSleep) {
  EXPECT_EQ(BackgroundSleep(1, 0.25, milliseconds(2), milliseconds(7)), milliseconds(1));
  EXPECT_EQ(BackgroundSleep(1, 0.25, milliseconds(2), milliseconds(9)), milliseconds(-1));
}

TEST(BackgroundPace, AFloorOfZeroStillMakesProgress) {
  EXPECT_EQ(BackgroundSleep(1, 0, milliseconds(50), milliseconds(50)), milliseconds(100));
}

TEST(BackgroundPace, ABackgroundThreadKeepsItsWeight) {
  std::thread([nice = getpriority(PRIO_PROCESS, 0)] {
    ScheduleAsBackground();
    EXPECT_EQ(sched_getscheduler(0), SCHED_BATCH);
    EXPECT_EQ(getpriority(PRIO_PROCESS, 0), nice);
  }).join();
}

TEST(YieldBudget, OnlyASlowYieldSuspendsYielding) {
  YieldBudget budget;
  MonotonicTime now(std::chrono::hours(1));
  budget.Charge(now - YieldBudget::kQuickYield, now);
  EXPECT_TRUE(budget.Allows(now));
  budget.Charge(now - milliseconds(4), now);
  EXPECT_FALSE(budget.Allows(now + milliseconds(399)));
  EXPECT_TRUE(budget.Allows(now + milliseconds(400)));
}

TEST(YieldBudget, AFrozenProcessYieldsAgainSoon) {
  YieldBudget budget;
  MonotonicTime now(std::chrono::hours(2));
  budget.Charge(now - std::chrono::hours(1), now);
  EXPECT_TRUE(budget.Allows(now + YieldBudget::kPauseMax));
}

}  // namespace
}  // namespace kvd
