// What a store knows of attempts that ran when its process ended. Processes really end here: each
// is a child of the test.
#include "mapreduce/runner/resources/crash_marks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <atomic>
#include <functional>
#include <map>
#include <thread>
#include <utility>

#include "tests/scratch_directory.h"

namespace kvd::jobs {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

const AttemptId kFirst{JobId(7), {Phase::kMap, 3}, 77};
const AttemptId kSecond{JobId(8), {Phase::kReduce, 0}, 78};

class CrashMarksTest : public testing::Test {
 protected:
  std::string path() const { return scratch_.path() + "/running"; }
  // By outcome and reason; the process that begins now.
  std::map<AttemptId, std::pair<Outcome, std::string>> Left(uint64_t memory_kills = 5) const {
    std::map<AttemptId, std::pair<Outcome, std::string>> left;
    CrashMarks marks(path(), 2, [memory_kills] { return memory_kills; });
    for (const AttemptResult& result : marks.Crashed())
      left[result.id] = {result.outcome, result.reason};
    return left;
  }

  ScratchDirectory scratch_;
};

// Runs an attempt in each of two threads; `end` is called in the first one's.
void RunBoth(const std::string& path, const std::function<void()>& end) {
  CrashMarks marks(path, 2, [] { return 5; });
  std::atomic<bool> ready{false};
  std::thread other([&] {
    CrashMarks::Thread thread(&marks, 1);
    thread.Begin(kSecond);
    ready = true;
    while (ready) std::this_thread::yield();
    thread.End();
  });
  {
    CrashMarks::Thread thread(&marks, 0);
    thread.Begin(kFirst);
    while (!ready) std::this_thread::yield();
    end();
    thread.End();
  }
  ready = false;
  other.join();
}

TEST_F(CrashMarksTest, TheAttemptInWhoseThreadTheSignalCameIsBlamed) {
  EXPECT_EXIT(RunBoth(path(), [] { abort(); }), testing::KilledBySignal(SIGABRT), "");
  auto left = Left();
  ASSERT_EQ(left.size(), 1u);
  EXPECT_EQ(left[kFirst].first, Outcome::kCrashed);
  EXPECT_THAT(left[kFirst].second, HasSubstr("signal 6"));
  EXPECT_EQ(Left().size(), 1u) << "until it is settled";
  {
    CrashMarks marks(path(), 2);
    marks.Settle(kFirst);
    marks.WriteSettled();
  }
  EXPECT_THAT(Left(), IsEmpty());
}

TEST_F(CrashMarksTest, OfASignalInAnotherThreadAnyMayBeTheCause) {
  auto elsewhere = [] { std::thread([] { abort(); }).join(); };
  EXPECT_EXIT(RunBoth(path(), elsewhere), testing::KilledBySignal(SIGABRT), "");
  auto left = Left();
  EXPECT_EQ(left[kFirst].first, Outcome::kCrashedNear);
  EXPECT_EQ(left[kSecond].first, Outcome::kCrashedNear);
}

TEST_F(CrashMarksTest, AProcessThatWasKilledDidNotCrash) {
  EXPECT_EXIT(RunBoth(path(), [] { raise(SIGKILL); }), testing::KilledBySignal(SIGKILL), "");
  EXPECT_THAT(Left(), IsEmpty());
}

TEST_F(CrashMarksTest, UnlessTheKernelDidItForWantOfMemory) {
  EXPECT_EXIT(RunBoth(path(), [] { raise(SIGKILL); }), testing::KilledBySignal(SIGKILL), "");
  auto left = Left(6);
  EXPECT_EQ(left[kFirst], (std::pair{Outcome::kCrashedNear, std::string("out of memory")}));
  EXPECT_EQ(left.size(), 2u);
}

TEST_F(CrashMarksTest, WhatEndedInOrderLeavesNothing) {
  RunBoth(path(), [] {});
  EXPECT_THAT(Left(6), IsEmpty());
}

}  // namespace
}  // namespace kvd::jobs
