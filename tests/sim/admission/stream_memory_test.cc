// The memory of streams that can pause.
#include "server/admission/stream_memory.h"

#include <deque>

#include "gtest/gtest.h"

namespace kvd::admission {
namespace {

using std::chrono::seconds;

class StreamMemoryTest : public testing::Test {
 protected:
  // Clients with the same first letter belong to one owner.
  StreamMemory::Stream& Open(const std::string& client, size_t unsent) {
    streams_.emplace_back(&pool_, client.substr(0, 1), &clients_.emplace_back(client)).Add(unsent);
    return streams_.back();
  }
  std::set<std::string> SweepAt(int second) {
    return pool_.Sweep(MonotonicTime() + seconds(second));
  }

  StreamMemory pool_{1000};
  int resumed_ = 0;
  std::deque<std::string> clients_;
  std::deque<StreamMemory::Stream> streams_;
};

TEST_F(StreamMemoryTest, AFullOwnerWaitsAloneAndResumesOnce) {
  auto &reading = Open("a1", 500), &waiting = Open("a2", 0);
  EXPECT_FALSE(waiting.HasRoom());
  EXPECT_TRUE(Open("b", 0).HasRoom());
  for (int i = 0; i < 2; ++i) waiting.Await([this] { ++resumed_; });
  reading.Return(100);
  EXPECT_FALSE(reading.HasRoom()) << "it overtakes a waiting stream";
  reading.Return(400);
  EXPECT_EQ(resumed_, 1);
  EXPECT_TRUE(waiting.HasRoom());
}

TEST_F(StreamMemoryTest, OnlyAnUnreadStreamThatBlocksAnotherIsClosed) {
  Open("a-stalled", 300);
  Open("b-stalled", 100);
  auto& slow = Open("a-slow", 300);
  for (int second : {0, 100}) EXPECT_TRUE(SweepAt(second).empty());
  Open("a-waiting", 0).Await([] {});
  slow.Return(1);
  EXPECT_EQ(SweepAt(101), std::set<std::string>{"a-stalled"});
}

TEST_F(StreamMemoryTest, OneHugeResponseDoesNotBlockOtherOwnersPermanently) {
  Open("a", 5000);
  Open("b", 0).Await([this] { ++resumed_; });
  EXPECT_TRUE(SweepAt(0).empty());
  EXPECT_EQ(SweepAt(30), std::set<std::string>{"a"});
  streams_.pop_front();
  SweepAt(31);
  EXPECT_EQ(resumed_, 1);
}

}  // namespace
}  // namespace kvd::admission
