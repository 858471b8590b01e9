#include "server/daemon/job_host/pressure.h"

#include "gtest/gtest.h"

namespace kvd::jobs {
namespace {

TEST(PressureTest, RisesWhileRequestsAreLateAndFallsSlowly) {
  Pressure pressure;
  EXPECT_EQ(pressure.Step(1'000, 0), 0);
  // One in a hundred may be late.
  EXPECT_EQ(pressure.Step(1'000, 10), 0);
  double first = pressure.Step(1'000, 11);
  EXPECT_GT(first, 0);
  for (int i = 0; i < 5; ++i) (void)pressure.Step(1'000, 500);
  EXPECT_EQ(pressure.value(), 1);
  double after = pressure.Step(1'000, 0);
  EXPECT_LT(after, 1);
  EXPECT_GT(after, 0.5);
  for (int i = 0; i < 10; ++i) (void)pressure.Step(0, 0);
  EXPECT_EQ(pressure.value(), 0);
}

TEST(PressureTest, OneLateRequestSaysNothing) {
  Pressure pressure;
  EXPECT_EQ(pressure.Step(3, 1), 0);
  EXPECT_GT(pressure.Step(3, 2), 0);
}

}  // namespace
}  // namespace kvd::jobs
