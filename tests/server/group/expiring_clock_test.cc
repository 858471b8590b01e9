#include "server/group/state/expiring_clock.h"

#include "gtest/gtest.h"

namespace kvd::shard {
namespace {

constexpr uint64_t kBegun = 1'700'000'000'000;
constexpr uint64_t kHour = 3'600'000;

MonotonicTime At(int64_t millis) { return MonotonicTime(milliseconds(millis)); }

// A replica's view: its own clock, the wall clock, and the peers that it has heard.
ClockReadings ReadingsOf(uint64_t replica, uint64_t life, int64_t now_ms, uint64_t wall_ms) {
  ClockReadings readings;
  readings.self = ReplicaId(replica);
  readings.life = life;
  readings.now = At(now_ms);
  readings.wall_ms = wall_ms;
  return readings;
}

ClockReadings::Peer Heard(uint64_t replica, uint64_t life, int64_t own_ms, int64_t peer_ms) {
  return {ReplicaId(replica), life, At(own_ms), At(peer_ms), true};
}

// Replica 1 has led since the beginning and has told the log of replica 2, whose clock is 5 s
// ahead.
class ExpiringClockTest : public testing::Test {
 protected:
  ExpiringClockTest() {
    ExpiringClock first;
    ClockReadings readings = ReadingsOf(1, 11, 1'000, kBegun);
    readings.peers = {Heard(2, 22, 1'000, 6'000), Heard(3, 0, 0, 0)};
    EXPECT_TRUE(first.Resume(ExpiringRecord(), readings, true));
    EXPECT_EQ(first.Millis(At(1'000)), kBegun);
    record_ = {kBegun, kBegun, first.Marks(ExpiringRecord(), readings)};
  }

  ExpiringRecord record_;
  ExpiringClock clock_;
};

TEST_F(ExpiringClockTest, ANewLeaderGoesOnByItsOwnClockWhateverWallClocksSay) {
  ClockReadings readings = ReadingsOf(2, 22, 16'000, kBegun + kHour);
  ASSERT_TRUE(clock_.Resume(record_, readings, true));
  EXPECT_EQ(clock_.Millis(At(16'000)), kBegun + 10'000);
  EXPECT_FALSE(clock_.by_wall());
}

TEST_F(ExpiringClockTest, AReplicaThatHasStartedSinceGoesByOneThatHasNot) {
  ClockReadings readings = ReadingsOf(3, 34, 500, kBegun + kHour);
  readings.peers = {Heard(1, 12, 400, 100), Heard(2, 0, 0, 0)};
  EXPECT_FALSE(clock_.Resume(record_, readings, true)) << "replica 2 may know";
  readings.peers[1] = Heard(2, 22, 400, 26'000);
  ASSERT_TRUE(clock_.Resume(record_, readings, true));
  EXPECT_EQ(clock_.Millis(At(500)), kBegun + 20'100);
  EXPECT_FALSE(clock_.by_wall());
}

TEST_F(ExpiringClockTest, WallClocksCountOnlyWhereNoReplicaHasRunAllAlong) {
  ClockReadings readings = ReadingsOf(1, 12, 500, kBegun + 30'000);
  readings.peers = {Heard(2, 23, 400, 100)};
  ASSERT_TRUE(clock_.Resume(record_, readings, true));
  EXPECT_EQ(clock_.Millis(At(500)), kBegun + 30'000);
  EXPECT_TRUE(clock_.by_wall());
}

TEST_F(ExpiringClockTest, NobodyIsAwaitedForEver) {
  ClockReadings readings = ReadingsOf(1, 12, 500, kBegun + 30'000);
  readings.peers = {Heard(2, 0, 0, 0)};
  EXPECT_FALSE(clock_.Resume(record_, readings, true));
  EXPECT_TRUE(clock_.Resume(record_, readings, false));
  EXPECT_EQ(clock_.Millis(At(500)), kBegun + 30'000);
}

TEST_F(ExpiringClockTest, NeverFalls) {
  record_.millis += 4'000;
  ASSERT_TRUE(clock_.Resume(record_, ReadingsOf(2, 22, 7'000, 0), true));
  EXPECT_EQ(clock_.Millis(At(7'000)), kBegun + 4'000);
  clock_.Restart();
  ASSERT_TRUE(clock_.Resume(record_, ReadingsOf(2, 23, 7'000, 0), true));
  EXPECT_EQ(clock_.Millis(At(7'000)), kBegun + 4'000) << "wall clocks were set back";
}

TEST_F(ExpiringClockTest, TheLogHearsOfARestartAndOfWallClocksThatWereSet) {
  ClockReadings readings = ReadingsOf(1, 11, 2'000, kBegun + 1'000);
  readings.peers = {Heard(2, 22, 2'000, 7'000)};
  ASSERT_TRUE(clock_.Resume(record_, readings, true));
  EXPECT_FALSE(clock_.IsOutdated(record_, readings));
  readings.wall_ms += kHour;
  EXPECT_TRUE(clock_.IsOutdated(record_, readings));
  readings.wall_ms -= kHour;
  readings.peers[0] = Heard(2, 23, 2'000, 7'000);
  EXPECT_TRUE(clock_.IsOutdated(record_, readings));
  readings.peers[0] = Heard(2, 0, 0, 0);
  EXPECT_FALSE(clock_.IsOutdated(record_, readings)) << "it is away, and what is known of it stays";
  EXPECT_EQ(clock_.Marks(record_, readings), record_.marks);
}

TEST_F(ExpiringClockTest, FollowersReadItByTheirOwnMark) {
  EXPECT_EQ(ExpiringClock::MillisBy(record_, ReplicaId(2), 22, At(8'000)), kBegun + 2'000);
  EXPECT_EQ(ExpiringClock::MillisBy(record_, ReplicaId(2), 23, At(8'000)), std::nullopt);
}

TEST(PeerClocks, TheAnswerThatCameSoonestCounts) {
  PeerClocks clocks;
  EXPECT_EQ(clocks.Note(Heard(2, 22, 1'050, 6'000)).own, At(1'050));
  EXPECT_EQ(clocks.Note(Heard(2, 22, 1'101, 6'100)).own, At(1'101)) << "1 ms, not 50";
  EXPECT_EQ(clocks.Note(Heard(2, 22, 3'200, 6'200)).own, At(1'101)) << "it came 2 s late";
  EXPECT_EQ(clocks.Note(Heard(2, 23, 3'300, 100)).own, At(3'300)) << "another process";
}

TEST_F(ExpiringClockTest, MarksRoundTrip) {
  std::string bytes;
  Writer w(&bytes);
  EncodeMarks(w, record_.marks);
  std::vector<ClockMark> decoded;
  Reader r(bytes);
  EXPECT_TRUE(DecodeMarks(r, &decoded) && r.Done());
  EXPECT_EQ(decoded, record_.marks);
}

}  // namespace
}  // namespace kvd::shard
