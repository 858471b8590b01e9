// Clients' calls that wait for a loop: connections take turns and share what may be under way.
#include "proto/foundation/runtime/request_queue.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/inline_loop.h"

namespace kvd {
namespace {

using testing::ElementsAre;

class Clock : public InlineLoop {
 public:
  MonotonicTime Now() const override { return now; }
  MonotonicTime now;
};

class RequestQueueTest : public testing::Test {
 protected:
  // A waiting task refers to its connection, which owns the task.
  void TearDown() override { queue_.Clear(); }

  RequestQueueTest() : queue_(&clock_, {.requests = 8, .bytes_each = 100, .requests_min = 2}) {}

  // A request of `client` that takes the loop `micros` and is not answered yet.
  void Ask(const std::string& client, int micros = 10, size_t bytes = 1) {
    auto connection = queue_.Of(client);
    queue_.Add(connection, [this, client, connection, micros, bytes] {
      queue_.Begin(connection.get(), {1, bytes});
      clock_.now += std::chrono::microseconds(micros);
      started_ += client;
    });
  }
  void Answer(const std::string& client, size_t bytes = 1) {
    queue_.End(queue_.Of(client), {1, bytes});
  }
  // Who was served, in order.
  std::string Run() {
    while (queue_.ready()) queue_.RunOne();
    return std::exchange(started_, "");
  }

  Clock clock_;
  RequestQueue queue_;
  std::string started_;
};

TEST_F(RequestQueueTest, AConnectionHasNoMoreUnderWayThanIsLeftToIt) {
  for (int i = 0; i < 20; ++i) Ask("a");
  EXPECT_EQ(Run(), "aaaaaaaa");
  Answer("a");
  EXPECT_EQ(Run(), "a") << "one for each that is answered";
}

TEST_F(RequestQueueTest, AnotherConnectionIsServedAtOnce) {
  for (int i = 0; i < 20; ++i) Ask("a");
  EXPECT_EQ(Run(), "aaaaaaaa");
  Ask("b");
  EXPECT_EQ(Run(), "b");
  // Two share: each may have four under way.
  for (int i = 0; i < 4; ++i) Answer("a");
  EXPECT_EQ(Run(), "");
  Answer("a");
  EXPECT_EQ(Run(), "a");
  // The other one asks for nothing any more: the share grows with the next answer.
  Answer("b");
  Answer("a");
  EXPECT_EQ(Run(), "aaaaa");
}

TEST_F(RequestQueueTest, ConnectionsTakeTurns) {
  for (int i = 0; i < 4; ++i) Ask("a");
  for (int i = 0; i < 2; ++i) Ask("b");
  EXPECT_EQ(Run(), "ababaa");
}

TEST_F(RequestQueueTest, TurnsGoByTheTimeThatRequestsTake) {
  for (int i = 0; i < 2; ++i) Ask("a", 30);
  for (int i = 0; i < 4; ++i) Ask("b", 10);
  EXPECT_EQ(Run(), "abbbab");
}

TEST_F(RequestQueueTest, AnIdleConnectionSavesNoTimeUp) {
  Ask("b", 10);
  EXPECT_EQ(Run(), "b");
  Answer("b");
  for (int i = 0; i < 100; ++i) {
    Ask("a", 10);
    Run();
    Answer("a");
  }
  for (int i = 0; i < 4; ++i) Ask("a", 10);
  for (int i = 0; i < 4; ++i) Ask("b", 10);
  EXPECT_EQ(Run(), "bbababaa") << "b is first, by no more than a turn";
}

TEST_F(RequestQueueTest, BytesAreSharedToo) {
  for (int i = 0; i < 3; ++i) Ask("a", 10, 500);
  EXPECT_EQ(Run(), "aa");
  Ask("b", 10, 5000);
  EXPECT_EQ(Run(), "b") << "one always fits";
  Answer("a", 500);
  EXPECT_EQ(Run(), "");
  Answer("a", 500);
  EXPECT_EQ(Run(), "a");
}

TEST_F(RequestQueueTest, ManyConnectionsHaveAFewEach) {
  for (int i = 0; i < 100; ++i) {
    for (int k = 0; k < 3; ++k) Ask("connection " + std::to_string(i) + ",");
  }
  Run();
  for (int i = 0; i < 100; ++i) {
    auto connection = queue_.Of("connection " + std::to_string(i) + ",");
    EXPECT_FALSE(queue_.HasRoom(*connection));
    queue_.End(connection, {1, 1});
    EXPECT_TRUE(queue_.ready());
  }
}

TEST_F(RequestQueueTest, ATaskMayAddTheRestOfItsWork) {
  auto stream = queue_.Of("a");
  int left = 3;
  std::function<void()> work = [&] {
    started_ += "a";
    clock_.now += RequestQueue::kTurn;
    EXPECT_TRUE(queue_.TurnIsOver());
    if (--left > 0) queue_.Add(stream, [&] { work(); });
  };
  queue_.Add(stream, [&] { work(); });
  Ask("b");
  EXPECT_EQ(Run(), "abaa");
}

TEST_F(RequestQueueTest, AtTheEndEverythingRuns) {
  for (int i = 0; i < 20; ++i) Ask("a");
  EXPECT_EQ(Run(), "aaaaaaaa");
  queue_.RunAll();
  EXPECT_EQ(started_, std::string(12, 'a'));
  queue_.Clear();
  EXPECT_FALSE(queue_.ready());
}

}  // namespace
}  // namespace kvd
