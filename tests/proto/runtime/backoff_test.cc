#include "proto/foundation/runtime/backoff.h"

#include <set>

#include "gtest/gtest.h"

namespace kvd {
namespace {

constexpr Backoff kTestBackoff{milliseconds(10), milliseconds(50)};

TEST(Backoff, DoublesUpToTheLongestDelay) {
  EXPECT_EQ(kTestBackoff.Delay(0), milliseconds(10));
  EXPECT_EQ(kTestBackoff.Delay(2), milliseconds(40));
  EXPECT_EQ(kTestBackoff.Delay(3), milliseconds(50));
  EXPECT_EQ(kTestBackoff.Delay(UINT32_MAX), milliseconds(50));
}

TEST(Backoff, JitterStaysWithinTheUpperHalf) {
  Random random(1);
  std::set<Duration> delays;
  for (int i = 0; i < 100; ++i) delays.insert(kTestBackoff.JitteredDelay(1, &random));
  EXPECT_GT(delays.size(), 50u);
  EXPECT_GE(*delays.begin(), milliseconds(10));
  EXPECT_LE(*delays.rbegin(), milliseconds(20));
}

}  // namespace
}  // namespace kvd
