// Which process speaks for a store: restarts go unnoticed, old copies and second ones are refused.
#include "raft/transport/store_copies.h"

#include "gtest/gtest.h"

namespace kvd::raft {
namespace {

constexpr StoreId kStore{3};
constexpr uint64_t kFirst = 11, kSecond = 22;

class StoreCopiesTest : public testing::Test {
 protected:
  bool Admit(uint64_t count_at_start, uint64_t life) {
    return copies_.Admit(kStore, count_at_start, life, now_);
  }
  void Pass(Duration time) { now_ += time; }

  StoreCopies copies_;
  MonotonicTime now_{std::chrono::hours(1)};
};

TEST_F(StoreCopiesTest, AProcessThatRestartsIsAdmittedOnceItsConnectionHasEnded) {
  ASSERT_TRUE(Admit(100, kFirst));
  copies_.Raise(kStore, 140);
  EXPECT_FALSE(Admit(140, kSecond)) << "the first one may still run";
  copies_.Ended(kStore, kFirst);
  EXPECT_TRUE(Admit(140, kSecond));
}

TEST_F(StoreCopiesTest, AProcessThatRestartsIsAdmittedOnceTheLastOneIsSilent) {
  ASSERT_TRUE(Admit(100, kFirst));
  Pass(kLifeSilenceMax);
  EXPECT_TRUE(Admit(100, kSecond));
}

TEST_F(StoreCopiesTest, AnOldCopyIsNeverAdmitted) {
  ASSERT_TRUE(Admit(100, kFirst));
  copies_.Raise(kStore, 140);
  copies_.Ended(kStore, kFirst);
  for (int i = 0; i < 100; ++i, Pass(std::chrono::seconds(1))) EXPECT_FALSE(Admit(139, kSecond));
  EXPECT_EQ(copies_.CountOf(kStore), 140);
  EXPECT_EQ(copies_.RunsBeside(kStore, kSecond), 0) << "nobody speaks for the store";
}

TEST_F(StoreCopiesTest, AnOldCopyIsToldAfterThisStoreHasRestarted) {
  ASSERT_TRUE(Admit(100, kFirst));
  copies_.Raise(kStore, 140);
  StoreCopies next;
  next.Remember(copies_.All());
  EXPECT_FALSE(next.Admit(kStore, 100, kSecond, now_));
  EXPECT_TRUE(next.Admit(kStore, 140, kSecond, now_));
}

TEST_F(StoreCopiesTest, AProcessThatRanAllTheTimeIsKnownAfterThisStoreHasRestarted) {
  ASSERT_TRUE(Admit(100, kFirst));
  copies_.Raise(kStore, 140);
  StoreCopies next;
  next.Remember(copies_.All());
  EXPECT_TRUE(next.Admit(kStore, 100, kFirst, now_));
}

TEST_F(StoreCopiesTest, OfTwoThatRunAtOnceTheLaterOneIsTold) {
  ASSERT_TRUE(Admit(100, kFirst));
  // Both began on the same data.
  for (int i = 0; i < 8; ++i, Pass(std::chrono::milliseconds(500))) {
    EXPECT_FALSE(Admit(100, kSecond));
    EXPECT_TRUE(Admit(100, kFirst));
  }
  EXPECT_EQ(copies_.RunsBeside(kStore, kSecond), kFirst);
  EXPECT_EQ(copies_.RunsBeside(kStore, kFirst), 0);
}

TEST_F(StoreCopiesTest, MessagesThatAPauseHasDelayedAreNoSecondProcess) {
  ASSERT_TRUE(Admit(100, kFirst));
  EXPECT_FALSE(Admit(100, kSecond));
  Pass(std::chrono::seconds(10));
  ASSERT_TRUE(Admit(100, kFirst));
  ASSERT_TRUE(Admit(100, kFirst));
  EXPECT_EQ(copies_.RunsBeside(kStore, kSecond), 0);
}

TEST_F(StoreCopiesTest, LateMessagesOfAProcessThatHasEndedAreNoSecondOne) {
  ASSERT_TRUE(Admit(100, kFirst));
  EXPECT_FALSE(Admit(100, kSecond));
  Pass(std::chrono::milliseconds(900));
  ASSERT_TRUE(Admit(100, kFirst));
  EXPECT_EQ(copies_.RunsBeside(kStore, kSecond), 0);
  Pass(kLifeSilenceMax);
  EXPECT_TRUE(Admit(100, kSecond));
}

TEST_F(StoreCopiesTest, NothingIsTakenInWhileThisProcessMayBeOnAnOldCopy) {
  EXPECT_FALSE(copies_.HoldsBack(StoreId(2)));
  int held = 0;
  copies_.Hold([&] { ++held; });
  EXPECT_TRUE(copies_.HoldsBack(StoreId(2)));
  EXPECT_EQ(held, 1);
  EXPECT_TRUE(Admit(100, kFirst)) << "others are told the truth meanwhile";
  copies_.Confirm();
  EXPECT_FALSE(copies_.HoldsBack(StoreId(2)));
  copies_.Hold([&] { copies_.Confirm(); });
  EXPECT_FALSE(copies_.HoldsBack(StoreId(2)));
}

TEST_F(StoreCopiesTest, AStoreThatHasNotAnsweredIsStillHeldBack) {
  copies_.Hold([] {});
  copies_.Confirm({StoreId(2)});
  EXPECT_TRUE(copies_.HoldsBack(StoreId(2)));
  EXPECT_FALSE(copies_.HoldsBack(StoreId(3)));
  copies_.Confirm({StoreId(2), StoreId(3)});
  EXPECT_FALSE(copies_.HoldsBack(StoreId(3)));
  copies_.Confirm({StoreId(3)});
  EXPECT_FALSE(copies_.HoldsBack(StoreId(2)));
}

}  // namespace
}  // namespace kvd::raft
