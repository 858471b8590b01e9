#include "server/daemon/diagnostics/stall_tracker.h"

#include <vector>

#include "gtest/gtest.h"

namespace kvd::server {
namespace {

class StallTrackerTest : public testing::Test {
 protected:
  // Samples after `planned_ms` and `overslept_ms`, in which the thread has run for `cpu_ms`.
  void Sample(int planned_ms, int cpu_ms, char state, int overslept_ms = 0) {
    sample_.time += milliseconds(planned_ms + overslept_ms);
    sample_.overslept = milliseconds(overslept_ms);
    sample_.cpu_time += milliseconds(cpu_ms);
    sample_.thread_state = state;
    StallTracker::Verdict verdict = tracker_.Add(sample_);
    if (verdict.stall) stalls_.push_back(*verdict.stall);
    stack_requests_ += verdict.take_stack ? 1 : 0;
  }
  void Delay(int ms, int cpu_percent, char state) {
    for (int i = 0; i < ms / 10; ++i) Sample(10, cpu_percent / 10, state);
  }
  // The loop takes events again, `after_ms` after the latest sample.
  void Return(int after_ms = 0) {
    MonotonicTime now = sample_.time + milliseconds(after_ms);
    if (now - sample_.due > milliseconds(100)) {
      sample_.latest_delay = now - sample_.due;
      ++sample_.late_turns;
    }
    sample_.due = now;
  }
  StallState StateOfStall(int cpu_percent, char state) {
    Delay(200, cpu_percent, state);
    Return();
    Sample(0, 0, 0);
    return stalls_.back().state;
  }

  LoopSample sample_;
  StallTracker tracker_{sample_};
  std::vector<Stall> stalls_;
  int stack_requests_ = 0;
};

TEST_F(StallTrackerTest, AStallHasTheStateInWhichItSpentMostTime) {
  EXPECT_EQ(StateOfStall(100, 'R'), StallState::kRunning);
  EXPECT_EQ(StateOfStall(20, 'R'), StallState::kRunnable);
  EXPECT_EQ(StateOfStall(10, 'D'), StallState::kDiskWait);
  EXPECT_EQ(StateOfStall(0, 'S'), StallState::kBlocked);
  ASSERT_EQ(stalls_.size(), 4u);
  EXPECT_EQ(stalls_[3].length, milliseconds(200));
  EXPECT_TRUE(stalls_[3].has_stack);
  EXPECT_EQ(stack_requests_, 4);
}

TEST_F(StallTrackerTest, ASleepIsNoStall) {
  sample_.due += std::chrono::seconds(2);
  Delay(2000, 0, 0);
  EXPECT_TRUE(stalls_.empty());
  EXPECT_EQ(stack_requests_, 0);
}

TEST_F(StallTrackerTest, AShortDelayLeavesNoEvidenceForTheNextStall) {
  for (int i = 0; i < 10; ++i) {
    Delay(90, 100, 'R');
    Return();
  }
  EXPECT_TRUE(stalls_.empty());
  EXPECT_EQ(StateOfStall(0, 'D'), StallState::kDiskWait);
}

TEST_F(StallTrackerTest, AFrozenProcessIsRecognisedWhicheverThreadResumesFirst) {
  Return(3000);
  Sample(50, 40, 0, 2960);
  Return();
  Sample(50, 40, 'S', 3000);
  Return();
  Sample(10, 10, 0);
  ASSERT_EQ(stalls_.size(), 2u);
  for (const Stall& stall : stalls_) EXPECT_EQ(stall.state, StallState::kFrozen);
}

TEST_F(StallTrackerTest, ALoopThatKeepsTheOnlyCpuFromTheObserverIsRunning) {
  Return(300);
  Sample(50, 300, 0, 250);
  ASSERT_EQ(stalls_.size(), 1u);
  EXPECT_EQ(stalls_[0].state, StallState::kRunning);
}

TEST_F(StallTrackerTest, AnEndlessStallIsReportedOnce) {
  Delay(60'000, 0, 'S');
  ASSERT_EQ(stalls_.size(), 1u);
  EXPECT_FALSE(stalls_[0].ended);
  EXPECT_EQ(stalls_[0].length, StallTracker::kOngoingAfter);
}

}  // namespace
}  // namespace kvd::server
