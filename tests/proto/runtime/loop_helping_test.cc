// Loops that run each other's tasks, while the store's loop pauses them.
#include <array>
#include <atomic>
#include <future>
#include <thread>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "proto/foundation/runtime/running_loop.h"

namespace kvd {
namespace {

// The parameter is the time for which a thread helps.
class LoopHelpingTest : public testing::TestWithParam<Duration> {
 protected:
  static constexpr size_t kLoops = 3;
  struct Runner {
    CqLoop loop{std::make_unique<grpc::CompletionQueue>()};
    GroupGate gate;
    std::thread thread;
    std::atomic<bool> in_task = false;
    std::array<int, kLoops> sent = {}, received = {};  // by the other loop
    std::vector<std::unique_ptr<Timer>> timers;
  };

  LoopHelpingTest() {
    store_.loop.set_gate(&store_gate_);
    for (Runner& runner : runners_) {
      runner.loop.set_gate(&runner.gate);
      runner.loop.set_visitor(&store_.loop);
      runner.loop.set_help_for(GetParam());
    }
    for (Runner* runner : All()) runner->thread = std::thread([runner] { runner->loop.Run(); });
  }
  ~LoopHelpingTest() override {
    for (Runner* runner : All()) runner->loop.Stop();
    for (Runner* runner : All()) runner->thread.join();
    for (Runner* runner : All()) runner->loop.Drain(Duration::zero());
  }
  std::array<Runner*, 4> All() { return {&store_, &runners_[0], &runners_[1], &runners_[2]}; }

  // Continues a chain of tasks and timers on a random loop.
  void Hop(size_t from, int left) {
    Runner& here = runners_[from];
    EXPECT_FALSE(here.in_task.exchange(true));
    EXPECT_TRUE(CqLoop::Current() == &here.loop && RunsLoop::Current() == &here.loop);
    if (std::this_thread::get_id() != here.thread.get_id()) ++helped_;
    size_t to = here.loop.random().Below(kLoops);
    if (left == 0) {
      if (--chains_ == 0) done_.set_value();
    } else if (left % 20 == 0) {
      here.timers.push_back(here.loop.After(milliseconds(1), [=, this] { Hop(from, left - 1); }));
      store_.loop.Post([this] {
        for (Runner& runner : runners_) EXPECT_FALSE(runner.in_task);
      });
    } else {
      runners_[to].loop.Post([=, this, number = here.sent[to]++] {
        EXPECT_EQ(runners_[to].received[from]++, number);
        Hop(to, left - 1);
      });
    }
    here.in_task = false;
  }

  // An idle loop wakes once a second, so a chain with lost wake-ups would take minutes.
  bool RunChains(int chains) {
    chains_ = chains;
    auto done = done_.get_future();
    for (int i = 0; i < chains; ++i) runners_[0].loop.Post([this] { Hop(0, 8000); });
    return done.wait_for(std::chrono::seconds(60)) == std::future_status::ready;
  }

  std::array<Runner, kLoops> runners_;
  Runner store_;
  StoreGate store_gate_{{&runners_[0].gate, &runners_[1].gate, &runners_[2].gate}};
  std::atomic<int> chains_ = 0, helped_ = 0;
  std::promise<void> done_;
};

TEST_P(LoopHelpingTest, NoTaskOrTimerIsLeftWaiting) {
  ASSERT_TRUE(RunChains(1));
  EXPECT_TRUE(GetParam() > Duration::zero() || helped_ == 0);
  EXPECT_TRUE(GetParam() < std::chrono::hours(1) || helped_ > 0);
}

TEST_P(LoopHelpingTest, TasksRunInOrderAndOneAtATime) { EXPECT_TRUE(RunChains(16)); }

INSTANTIATE_TEST_SUITE_P(Times, LoopHelpingTest,
                         testing::Values(Duration::zero(), std::chrono::microseconds(30),
                                         std::chrono::hours(1)));

}  // namespace
}  // namespace kvd
