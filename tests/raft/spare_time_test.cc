// Background work runs in spare time until it lags or somebody waits. The events are RocksDB's,
// raised here on threads of the test.
#include "raft/rocks/spare_time.h"

#include <rocksdb/listener.h>
#include <sched.h>

#include <chrono>
#include <future>
#include <memory>
#include <thread>

#include "gtest/gtest.h"
#include "raft/rocks/starvation_guard.h"

namespace kvd::raft {
namespace {

class SpareTimeTest : public testing::Test {
 protected:
  void SetUp() override {
    if (listener_ == nullptr) GTEST_SKIP() << "a thread can't come back from SCHED_IDLE here";
  }
  void TearDown() override {
    if (listener_ != nullptr) listener_->OnFlushCompleted(nullptr, flush_);
    if (listener_ != nullptr) listener_->OnCompactionCompleted(nullptr, compaction_);
    EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
  }
  void Seal(int count) {
    for (int i = 0; i < count; ++i) listener_->OnMemTableSealed(rocksdb::MemTableInfo());
  }

  const std::shared_ptr<rocksdb::EventListener> listener_ = NewSpareTimeListener();
  const rocksdb::FlushJobInfo flush_{};
  const rocksdb::CompactionJobInfo compaction_{};
};

TEST_F(SpareTimeTest, AFlushWaitsUntilTheNextBufferIsFull) {
  Seal(1);
  listener_->OnFlushBegin(nullptr, flush_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
  Seal(1);
  EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
  listener_->OnFlushCompleted(nullptr, flush_);
  // The second buffer alone does not lag.
  listener_->OnFlushBegin(nullptr, flush_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
}

TEST_F(SpareTimeTest, AFlushOfTwoBuffersDoesNotWait) {
  Seal(2);
  listener_->OnFlushBegin(nullptr, flush_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
}

TEST_F(SpareTimeTest, ACompactionIsHurriedWhenMuchWasFlushedSinceTheLastOne) {
  Seal(kBuffersMax - 1);
  listener_->OnCompactionBegin(nullptr, compaction_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
  Seal(1);
  EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
  listener_->OnCompactionCompleted(nullptr, compaction_);
  listener_->OnCompactionBegin(nullptr, compaction_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
}

TEST_F(SpareTimeTest, MoreBuffersWaitWhileNobodyReads) {
  auto unread = NewSpareTimeListener(kUnreadBuffersMax);
  unread->OnCompactionBegin(nullptr, compaction_);
  for (int i = 1; i < kUnreadBuffersMax; ++i) unread->OnMemTableSealed(rocksdb::MemTableInfo());
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
  unread->OnMemTableSealed(rocksdb::MemTableInfo());
  EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
  // All of them came after this compaction began.
  unread->OnCompactionCompleted(nullptr, compaction_);
  unread->OnCompactionBegin(nullptr, compaction_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
}

TEST_F(SpareTimeTest, ReadsHurryACompactionThatWaited) {
  auto unread = NewSpareTimeListener(kUnreadBuffersMax);
  unread->OnCompactionBegin(nullptr, compaction_);
  for (int i = 0; i < kBuffersMax; ++i) unread->OnMemTableSealed(rocksdb::MemTableInfo());
  for (int i = 1; i < kReadsMin; ++i) NoteRead(unread.get());
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
  NoteRead(unread.get());
  EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
}

// A compaction of flushed files on a thread of its own, during a load that never ends.
class DuringALoadTest : public SpareTimeTest {
 protected:
  void Begin() {
    loaded_->OnMemTableSealed(rocksdb::MemTableInfo());
    begun_ = std::async(std::launch::async, [this] {
      rocksdb::CompactionJobInfo info{};
      info.compaction_reason = rocksdb::CompactionReason::kLevelL0FilesNum;
      loaded_->OnCompactionBegin(nullptr, info);
      loaded_->OnCompactionCompleted(nullptr, info);
    });
    EXPECT_EQ(begun_.wait_for(std::chrono::milliseconds(300)), std::future_status::timeout);
  }

  const std::shared_ptr<rocksdb::EventListener> loaded_ =
      NewSpareTimeListener(kUnreadBuffersMax, std::chrono::hours(1));
  std::future<void> begun_;
};

TEST_F(DuringALoadTest, ACompactionBeginsWhenItLags) {
  Begin();
  for (int i = 1; i < kUnreadBuffersMax; ++i) loaded_->OnMemTableSealed(rocksdb::MemTableInfo());
  begun_.get();
}

TEST_F(DuringALoadTest, ACompactionBeginsWhenTheDatabaseIsRead) {
  Begin();
  for (int i = 0; i < kReadsMin; ++i) NoteRead(loaded_.get());
  begun_.get();
}

TEST_F(DuringALoadTest, ACompactionBeginsWhenSomebodyIsInAHurry) {
  Begin();
  Hurry hurry;
  begun_.get();
}

TEST_F(SpareTimeTest, ACompactionBeginsWhenTheLoadIsOver) {
  Seal(1);
  rocksdb::CompactionJobInfo info{};
  info.compaction_reason = rocksdb::CompactionReason::kLevelL0FilesNum;
  listener_->OnCompactionBegin(nullptr, info);
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
}

TEST_F(SpareTimeTest, AStarvedThreadGetsTheNormalWeightUntilItHasRun) {
  std::atomic<int> raised_to = -1;
  StarvationGuard guard;
  guard.Start([&](pid_t thread) {
    raised_to = sched_getscheduler(thread);
    return true;
  });
  cpu_set_t core = {};
  CPU_SET(static_cast<size_t>(sched_getcpu()), &core);
  auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  auto spin = [&](int policy) {
    sched_param parameters = {};
    ASSERT_TRUE(guard.Watch());
    ASSERT_EQ(sched_setaffinity(0, sizeof core, &core), 0);
    ASSERT_EQ(sched_setscheduler(0, policy, &parameters), 0);
    while (raised_to == -1 && std::chrono::steady_clock::now() < end) {
    }
    guard.Unwatch();
  };
  std::thread busy(spin, SCHED_OTHER), starved(spin, SCHED_IDLE);
  busy.join();
  starved.join();
  EXPECT_EQ(raised_to, SCHED_BATCH);
}

TEST(UnreadBuffersIn, ASmallDiskGetsNoMoreThanADatabaseThatIsRead) {
  EXPECT_EQ(UnreadBuffersIn(50 << 20, 16 << 20), kBuffersMax);
  EXPECT_EQ(UnreadBuffersIn(1 << 30, 16 << 20), kUnreadBuffersMax);
}

TEST_F(SpareTimeTest, NothingWaitsWhileSomebodyIsInAHurry) {
  listener_->OnCompactionBegin(nullptr, compaction_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
  {
    Hurry hurry;
    EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
    listener_->OnCompactionCompleted(nullptr, compaction_);
    listener_->OnCompactionBegin(nullptr, compaction_);
    EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
  }
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
  listener_->OnCompactionCompleted(nullptr, compaction_);
  listener_->OnCompactionBegin(nullptr, compaction_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
}

// RocksDB does not tell the end of a job that it gives up.
TEST_F(SpareTimeTest, AJobBehindOneThatWasGivenUpBeginsAnew) {
  listener_->OnFlushBegin(nullptr, flush_);
  Seal(2);
  listener_->OnFlushBegin(nullptr, flush_);
  EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
}

// RocksDB starts the threads of a pool when it has their first job: from within a flush, perhaps.
TEST_F(SpareTimeTest, AJobOnAThreadThatIsBornWaitingBeginsAnew) {
  listener_->OnFlushBegin(nullptr, flush_);
  std::thread([this] {
    EXPECT_EQ(sched_getscheduler(0), SCHED_IDLE);
    Seal(kBuffersMax);
    listener_->OnCompactionBegin(nullptr, compaction_);
    EXPECT_EQ(sched_getscheduler(0), SCHED_OTHER);
    listener_->OnCompactionCompleted(nullptr, compaction_);
  }).join();
}

}  // namespace
}  // namespace kvd::raft
