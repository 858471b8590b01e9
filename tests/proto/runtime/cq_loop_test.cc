// The loop on a completion queue: what is posted and what is due runs, whether it sleeps or stays
// awake.
#include "proto/foundation/runtime/grpc/cq_loop.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <thread>

#include "gtest/gtest.h"

namespace kvd {
namespace {

struct RequestList : RequestSource {
  bool ready() const override { return !tasks.empty(); }
  void RunOne() override {
    tasks.front()();
    tasks.pop_front();
  }
  void RunAll() override {}
  void Clear() override {}
  std::deque<Task> tasks;
};

class CqLoopTest : public testing::TestWithParam<bool> {
 protected:
  CqLoopTest() {
    loop_.set_gate(&gate_);
    loop_.set_requests(std::make_unique<RequestList>());
    loop_.Post([this] { loop_.ExpectSoon(GetParam()); });
    thread_ = std::thread([this] { loop_.Run(); });
  }
  ~CqLoopTest() override {
    loop_.Stop();
    thread_.join();
    loop_.Drain(milliseconds(1));
  }
  // Whether the task ran.
  bool Do(Task task) {
    std::promise<void> done;
    auto ran = done.get_future();
    loop_.Post([task = std::move(task), done = std::move(done)]() mutable {
      task();
      done.set_value();
    });
    return ran.wait_for(std::chrono::seconds(30)) == std::future_status::ready;
  }

  GroupGate gate_;
  CqLoop loop_{std::make_unique<grpc::CompletionQueue>()};
  std::thread thread_;
};

TEST_P(CqLoopTest, WhatIsPostedRunsInOrder) {
  std::vector<int> order;
  for (int i = 0; i < 1000; ++i) loop_.Post([&order, i] { order.push_back(i); });
  ASSERT_TRUE(Do([] {}));
  ASSERT_EQ(order.size(), 1000u);
  EXPECT_TRUE(std::is_sorted(order.begin(), order.end()));
}

TEST_P(CqLoopTest, TimersRunInTheirOrderAndNotBeforeTheirTime) {
  std::promise<void> done;
  std::vector<int> order;
  std::unique_ptr<Timer> late, soon, cancelled;
  MonotonicTime began, ended;
  ASSERT_TRUE(Do([&] {
    began = loop_.Now();
    late = loop_.After(milliseconds(20), [&] {
      order.push_back(2);
      ended = loop_.Now();
      done.set_value();
    });
    soon = loop_.After(milliseconds(10), [&] { order.push_back(1); });
    cancelled = loop_.After(milliseconds(15), [&] { order.push_back(3); });
    cancelled.reset();
  }));
  ASSERT_EQ(done.get_future().wait_for(std::chrono::seconds(30)), std::future_status::ready);
  EXPECT_EQ(order, (std::vector<int>{1, 2}));
  EXPECT_GE(ended - began, milliseconds(20));
  ASSERT_TRUE(Do([&] {
    late.reset();
    soon.reset();
  }));
}

TEST_P(CqLoopTest, EventsComeBetweenTimersAndPosts) {
  std::promise<bool> event;
  grpc::Alarm alarm;
  ASSERT_TRUE(Do([&] {
    alarm.Set(loop_.queue(), gpr_time_0(GPR_CLOCK_MONOTONIC),
              CqOnce::Make([&](bool ok) { event.set_value(ok); }));
  }));
  auto came = event.get_future();
  ASSERT_EQ(came.wait_for(std::chrono::seconds(30)), std::future_status::ready);
  EXPECT_TRUE(came.get());
}

TEST_P(CqLoopTest, ATurnThatTakesLongIsCounted) {
  constexpr uint64_t kWaits = 5;
  for (uint64_t i = 0; i < kWaits; ++i) {
    std::this_thread::sleep_for(CqLoop::kLate + milliseconds(20));  // with nothing to do
    ASSERT_TRUE(Do([] {}));
  }
  uint64_t before = loop_.late_turns();
  EXPECT_LT(before, kWaits);
  ASSERT_TRUE(Do([] { std::this_thread::sleep_for(CqLoop::kLate + milliseconds(50)); }));
  // Counted when the turn is over.
  ASSERT_TRUE(Do([] {}));
  EXPECT_GE(loop_.late_turns(), before + 1);
}

// The released loop ran what clients asked for as it came: heartbeats waited behind all of it.
TEST_P(CqLoopTest, TimersEventsAndPostsGoBeforeRequests) {
  constexpr int kRequests = 2000;
  int requests = 0;  // that have run, here and when the others did
  int at_timer = -1, at_post = -1, at_event = -1;
  std::promise<void> over;
  std::unique_ptr<Timer> timer;
  grpc::Alarm alarm;
  ASSERT_TRUE(Do([&] {
    for (int i = 0; i < kRequests; ++i) {
      static_cast<RequestList*>(loop_.requests())->tasks.emplace_back([&] {
        // Each takes 50 us: all together far longer than any of the others has to wait.
        for (auto end = loop_.Now() + std::chrono::microseconds(50); loop_.Now() < end;) {
        }
        if (++requests == 1) {
          loop_.Post([&] { at_post = requests; });
          timer = loop_.After(milliseconds(1), [&] { at_timer = requests; });
          alarm.Set(loop_.queue(), gpr_time_0(GPR_CLOCK_MONOTONIC),
                    CqOnce::Make([&](bool) { at_event = requests; }));
        }
        if (requests == kRequests) over.set_value();
      });
    }
  }));
  ASSERT_EQ(over.get_future().wait_for(std::chrono::seconds(60)), std::future_status::ready);
  ASSERT_TRUE(Do([&] { timer.reset(); }));
  for (int at : {at_timer, at_post, at_event}) {
    EXPECT_GT(at, 0);
    EXPECT_LT(at, kRequests / 2);
  }
}

TEST_P(CqLoopTest, PostsOfAnotherThreadLeaveRoomForTimers) {
  constexpr int kTasks = 4000;
  int ran = 0;
  int at_timer = -1;
  std::unique_ptr<Timer> timer;
  std::promise<void> go;
  loop_.Post([&] { go.get_future().wait(); });  // all are posted before the first one runs
  loop_.Post([&] { timer = loop_.After(milliseconds(1), [&] { at_timer = ran; }); });
  for (int i = 0; i < kTasks; ++i) {
    loop_.Post([&] {
      for (auto end = loop_.Now() + std::chrono::microseconds(20); loop_.Now() < end;) {
      }
      ++ran;
    });
  }
  go.set_value();
  ASSERT_TRUE(Do([&] { timer.reset(); }));
  EXPECT_EQ(ran, kTasks);
  EXPECT_GE(at_timer, 0);
  EXPECT_LT(at_timer, kTasks);
}

// Another thread adds to what only the loop may touch: it never does so in the midst of a task, nor
// does it keep the loop or its visitor from their turns.
TEST_P(CqLoopTest, WhoHoldsItTakesTurnsWithItsTasks) {
  EXPECT_TRUE(Do([&] { EXPECT_FALSE(std::async([&] { return loop_.TryHold(); }).get()); }));
  uint64_t count = 0;
  std::atomic<bool> ended = false;
  uint64_t held = 0, visits = 0;
  std::thread holder([&] {
    while (!ended || held == 0) {
      if (!loop_.TryHold()) continue;
      ++held;
      ++count;
      loop_.Release();
    }
  });
  std::thread visitor([&] {
    for (; visits < 1000; ++visits) {
      gate_.Hold();
      ++count;
      gate_.Release();
    }
  });
  uint64_t tasks = 0;
  for (; tasks < 1000; ++tasks) ASSERT_TRUE(Do([&] { ++count; }));
  visitor.join();
  ended = true;
  holder.join();
  EXPECT_EQ(count, held + visits + tasks);
}

TEST(CqLoopDrainTest, ALateStreamOperationMayStartAnotherOne) {
  CqLoop loop(std::make_unique<grpc::CompletionQueue>());
  grpc::Alarm read, finish;
  bool finished = false;
  auto late = [] { return std::chrono::system_clock::now() + milliseconds(50); };
  read.Set(loop.queue(), late(), loop.StreamTag([&](bool) {
    finish.Set(loop.queue(), late(), loop.StreamTag([&](bool) { finished = true; }));
  }));
  loop.Drain(Duration::zero());
  EXPECT_TRUE(finished);
}

INSTANTIATE_TEST_SUITE_P(, CqLoopTest, testing::Bool(),
                         [](const auto& info) { return info.param ? "Awake" : "Asleep"; });

}  // namespace
}  // namespace kvd
