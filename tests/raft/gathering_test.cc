#include "raft/host/gathering.h"

#include <array>

#include "gtest/gtest.h"

namespace kvd::raft {
namespace {

using Step = StoreGathering::Step;

class GatheringTest : public testing::Test {
 protected:
  GatheringTest() {
    for (int& count : wakes_) store_.AddHost([&count] { ++count; });
  }
  bool Ends(size_t host, int64_t missing) {
    return store_.Update(host, GatherState{missing, deadline_}, now_) == Step::kEnd;
  }

  StoreGathering store_;
  std::array<int, 3> wakes_ = {};
  MonotonicTime now_{std::chrono::hours(1)};
  MonotonicTime deadline_ = now_ + milliseconds(1);
};

TEST_F(GatheringTest, CommandsCountOnAnyHost) {
  EXPECT_FALSE(Ends(0, 5));
  EXPECT_FALSE(Ends(1, -4));
  EXPECT_TRUE(Ends(1, -5));
  EXPECT_EQ(wakes_, (std::array{1, 0, 0}));
  EXPECT_TRUE(Ends(0, 5));
  EXPECT_FALSE(Ends(0, 5)) << "the next wait is a new one";
}

TEST_F(GatheringTest, AStalledHostDelaysOthersOnlyOnceAndUntilTheirDeadline) {
  EXPECT_FALSE(Ends(0, 50));
  EXPECT_FALSE(Ends(1, 0));
  now_ = deadline_;
  EXPECT_TRUE(Ends(1, 0));
  deadline_ += milliseconds(1);
  EXPECT_TRUE(Ends(1, 0));
}

TEST_F(GatheringTest, AHostWithTheEarliestDeadlineHasATimer) {
  auto step = [&](size_t host, int ms) {
    return store_.Update(host, GatherState{1, now_ + milliseconds(ms)}, now_);
  };
  EXPECT_EQ(step(0, 5), Step::kWaitWithTimer);
  EXPECT_EQ(step(1, 6), Step::kWait);
  EXPECT_EQ(step(2, 4), Step::kWaitWithTimer);
  EXPECT_EQ(step(0, 5), Step::kWait);
  EXPECT_EQ(step(2, 7), Step::kEnd);
  EXPECT_EQ(wakes_, (std::array{1, 1, 0}));
}

TEST_F(GatheringTest, NoHostWaitsForOneThatHasLeft) {
  EXPECT_FALSE(Ends(0, 5));
  EXPECT_FALSE(Ends(2, 0));
  store_.Update(0, std::nullopt, now_);
  EXPECT_EQ(wakes_, (std::array{0, 0, 1}));
}

}  // namespace
}  // namespace kvd::raft
