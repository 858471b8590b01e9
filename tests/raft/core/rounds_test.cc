// When a leader's commands leave: raft/core/rounds.h.
#include "raft/core/rounds.h"

#include <gtest/gtest.h>

namespace kvd::raft {
namespace {

class RoundsTest : public testing::Test {
 protected:
  static RoundOptions Options() {
    RoundOptions options;
    options.bytes_max = 1000;
    return options;
  }

  // Commands of ten bytes each.
  void Append(int commands) {
    for (int i = 0; i < commands; ++i) rounds_.Appended(10, /*command=*/true);
    last_ = last_ + static_cast<uint64_t>(commands);
  }
  void Release() { rounds_.Release(last_, now_); }
  // The round under way is on disk here and on a quorum.
  void Commit() {
    commit_ = rounds_.released();
    rounds_.Committed(commit_, now_);
  }
  // Enough equal rounds for the average to settle.
  void Run(int commands, Duration each) {
    for (int i = 0; i < 20; ++i) {
      Append(commands);
      Release();
      now_ += each;
      Commit();
    }
  }
  bool Holds() const { return rounds_.Hold(/*stable=*/commit_, commit_, now_); }

  Rounds rounds_{Options()};
  Index last_, commit_;
  MonotonicTime now_{std::chrono::hours(1)};
};

TEST_F(RoundsTest, ACommandWithNothingUnderWayLeavesAtOnce) {
  Append(1);
  EXPECT_FALSE(Holds());
  Release();
  Commit();
  Append(1);
  EXPECT_FALSE(Holds()) << "nobody waits behind a round of one";
}

TEST_F(RoundsTest, WhatComesInDuringARoundWaitsForItsEnd) {
  Append(1);
  Release();
  Append(1);
  EXPECT_TRUE(Holds());
  Commit();
  EXPECT_FALSE(Holds());
}

TEST_F(RoundsTest, AQuorumIsNotWaitedForLongerThanTheBound) {
  Append(1);
  Release();
  Append(1);
  EXPECT_TRUE(rounds_.Hold(/*stable=*/rounds_.released(), commit_, now_));
  now_ += Options().commit_wait_max;
  EXPECT_FALSE(rounds_.Hold(/*stable=*/rounds_.released(), commit_, now_));
  EXPECT_TRUE(rounds_.Hold(/*stable=*/commit_, commit_, now_)) << "the own write is";
}

TEST_F(RoundsTest, TheQuorumOfALargeRoundIsWaitedForLonger) {
  Append(40);
  Release();
  Append(1);
  now_ += 3 * Options().commit_wait_max;
  EXPECT_TRUE(rounds_.Hold(/*stable=*/rounds_.released(), commit_, now_));
  now_ += Options().commit_wait_max;
  EXPECT_FALSE(rounds_.Hold(/*stable=*/rounds_.released(), commit_, now_));
}

TEST_F(RoundsTest, ThoseJustAnsweredAreWaitedFor) {
  Append(8);
  Release();
  Append(3);
  Commit();
  EXPECT_EQ(rounds_.Gathering().value().deadline, now_ + Options().gather_max);
  Append(5);
  EXPECT_EQ(rounds_.Gathering().value().missing, 1) << "six of eight are expected";
  Append(2);
  EXPECT_EQ(rounds_.Gathering().value().missing, -1);
  EXPECT_TRUE(Holds()) << "other groups may still expect commands";
  rounds_.EndGathering();
  EXPECT_FALSE(Holds());
}

TEST_F(RoundsTest, QueueingExtendsTheWaitButALongPathDoesNot) {
  Run(8, milliseconds(50));
  EXPECT_FALSE(rounds_.Gathering());
  Run(8, milliseconds(54));
  Duration wait = rounds_.Gathering().value().deadline - now_;
  EXPECT_TRUE(wait > milliseconds(4) && wait <= milliseconds(5));
  Run(8, milliseconds(1000));
  EXPECT_LE(rounds_.Gathering().value().deadline - now_, milliseconds(9));
  Run(8, milliseconds(50));
  EXPECT_FALSE(rounds_.Gathering());
}

TEST_F(RoundsTest, ASequentialClientCausesNoWaitOnACongestedStore) {
  Run(1, milliseconds(1));
  Run(1, milliseconds(20));
  EXPECT_FALSE(rounds_.Gathering());
  Run(2, milliseconds(20));
  EXPECT_EQ(rounds_.Gathering().value().missing, 0);
}

TEST_F(RoundsTest, ThoseWhoDoNotComeBackAreNotWaitedForLong) {
  Append(8);
  Release();
  Append(3);
  Commit();
  EXPECT_TRUE(Holds());
  now_ += Options().gather_max;
  EXPECT_FALSE(Holds());
}

TEST_F(RoundsTest, NobodyWaitsBehindALargeRoundOrWithoutOthers) {
  Append(8);
  Release();
  Commit();
  Append(1);
  EXPECT_FALSE(Holds()) << "nothing waited when it ended";
  Append(64);
  Release();
  Append(1);
  Commit();
  EXPECT_FALSE(Holds()) << "it was of many";
}

TEST_F(RoundsTest, AnIntervalSpacesOutOnlyRoundsOfSeveralCommands) {
  rounds_.set_interval(milliseconds(20));
  for (auto [commands, wait_ms] : {std::pair(3, 0), {8, 8}, {70, 20}}) {
    Append(commands);
    Release();
    Commit();
    EXPECT_EQ(Holds(), wait_ms > 0);
    now_ += milliseconds(wait_ms);
    EXPECT_EQ(rounds_.paced_until(), wait_ms > 0 ? now_ : kLongAgo);
    EXPECT_FALSE(Holds());
  }
}

TEST_F(RoundsTest, ManyBytesAndWhatTheProtocolAwaitsDoNotWait) {
  Append(8);
  Release();
  Append(99);
  EXPECT_TRUE(Holds());
  Append(1);
  EXPECT_FALSE(Holds());
  Release();
  rounds_.Appended(10, /*command=*/false);
  last_ = last_ + 1;
  EXPECT_FALSE(Holds());
}

}  // namespace
}  // namespace kvd::raft
