#include "server/request/txn/turns.h"

#include <string>

#include "gtest/gtest.h"
#include "tests/sim/harness/scheduler.h"

namespace kvd::service {
namespace {

class TurnsTest : public testing::Test {
 protected:
  void Await(int client, int tried_ms) {
    turns_.Await("key", milliseconds(tried_ms),
                 [this, client] { order_ += std::to_string(client); });
  }
  void Pass(int ms) { scheduler_.RunUntil(scheduler_.now() + milliseconds(ms)); }

  sim::Scheduler scheduler_{1};
  sim::SimLoop loop_{&scheduler_, 1.0, 0};
  Turns turns_{&loop_};
  std::string order_;
};

TEST_F(TurnsTest, ThoseThatHaveTriedForLongestComeFirst) {
  Await(1, 0);
  Await(2, 5);
  Await(3, 50);
  EXPECT_EQ(order_, "1");
  turns_.End("key");
  EXPECT_EQ(order_, "13");
  // A client that does not write holds nobody up for long.
  Pass(15);
  EXPECT_EQ(order_, "132");
  Pass(15);
  EXPECT_TRUE(turns_.empty());
}

TEST_F(TurnsTest, ATurnMayEndAtTheMomentThatItsTimeIsOver) {
  auto end = loop_.After(milliseconds(10), [this] { turns_.End("key"); });
  Await(1, 0);
  Pass(20);
  EXPECT_TRUE(turns_.empty());
  EXPECT_EQ(order_, "1");
}

}  // namespace
}  // namespace kvd::service
