#include "server/group/replica/applied_times.h"

#include "gtest/gtest.h"

namespace kvd::shard {
namespace {

MonotonicTime At(int64_t ms) { return MonotonicTime(milliseconds(ms)); }
Timestamp Version(uint64_t n) { return Timestamp(n); }

TEST(AppliedTimes, TellsHowLongAVersionHasBeenThere) {
  AppliedTimes times;
  EXPECT_EQ(times.Since(Version(1), At(5)), Duration::zero());
  times.Note(At(10), Version(100));
  times.Note(At(20), Version(200));
  EXPECT_EQ(times.Since(Version(50), At(30)), milliseconds(20));
  EXPECT_EQ(times.Since(Version(100), At(30)), milliseconds(20));
  EXPECT_EQ(times.Since(Version(101), At(30)), milliseconds(10));
  EXPECT_EQ(times.Since(Version(201), At(30)), Duration::zero());
}

TEST(AppliedTimes, TheLastWriteOfManyIsKnownOf) {
  AppliedTimes times;
  for (int i = 0; i < 50'000; ++i)
    times.Note(MonotonicTime(std::chrono::microseconds(i)), Version(static_cast<uint64_t>(i)));
  EXPECT_EQ(times.Since(Version(49'999), At(60)), std::chrono::microseconds(10'001));
  // Never more than it was.
  for (uint64_t i = 0; i < 50'000; i += 777) {
    EXPECT_LE(times.Since(Version(i), At(60)), std::chrono::microseconds(60'000 - i));
    EXPECT_GE(times.Since(Version(i), At(60)), std::chrono::microseconds(58'000 - i));
  }
}

TEST(AppliedTimes, AVersionThatComesLateCountsFromThen) {
  AppliedTimes times;
  times.Note(At(10), Version(100));
  times.Note(At(20), Version(200));
  times.NoteLate(Version(150));
  EXPECT_EQ(times.Since(Version(150), At(30)), Duration::zero());
  EXPECT_EQ(times.Since(Version(90), At(30)), milliseconds(20));
  times.Note(At(30), Version(300));
  EXPECT_EQ(times.Since(Version(150), At(40)), milliseconds(10));
}

}  // namespace
}  // namespace kvd::shard
