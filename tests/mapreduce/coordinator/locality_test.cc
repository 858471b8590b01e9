// The choice of a map task by the location of its input.
#include "gmock/gmock.h"
#include "tests/mapreduce/coordinator/coordinator_fixture.h"

namespace kvd::jobs {
namespace {

using std::chrono::seconds;

TEST_F(CoordinatorTest, ATaskIsDoneWhereItsDataIsOrAfterAWhileElsewhere) {
  Lead();
  Submit();
  Pass(seconds(5));
  std::vector<Assignment> start = Ask(1, 2).start;
  ASSERT_EQ(start.size(), 1u);
  EXPECT_EQ(start[0].slice.range.start, "k");
  Pass(seconds(1));
  EXPECT_EQ(Ask(1, 2, {{start[0].id, 0}}).start.size(), 1u);
}

TEST_F(CoordinatorTest, AStoreTakesLocalTasksFromTheLongestBacklog) {
  port_.maps = 6;
  port_.holders = [](const Slice& slice) {
    return std::vector{StoreId(1), StoreId(slice.range.start < "k2" ? 2 : 3)};
  };
  Lead();
  Submit();
  Pass(seconds(1));
  std::vector<uint32_t> tasks;
  for (const Assignment& started : Ask(1, 3).start) tasks.push_back(started.id.task.number);
  EXPECT_EQ(tasks, (std::vector<uint32_t>{2, 3, 0}));
}

TEST_F(CoordinatorTest, AStoreWithoutInputTakesTheTasksThatExceedTheHoldersSlots) {
  port_.maps = 7;
  port_.holders = [](const Slice&) { return std::vector{StoreId(1), StoreId(2)}; };
  Lead();
  Ask(1, 1);
  Ask(2, 3);
  Submit();
  Pass(seconds(1));
  EXPECT_THAT(Ask(3, 8).start, testing::SizeIs(3));
}

}  // namespace
}  // namespace kvd::jobs
