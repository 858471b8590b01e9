#include "server/request/protocol/refusal_streaks.h"

#include "gtest/gtest.h"
#include "proto/types/error.h"

namespace kvd::service {
namespace {

MonotonicTime AtSecond(int n) { return MonotonicTime() + std::chrono::seconds(n); }

TEST(RefusalStreaks, ReportsOnlyRefusalsThatHaveLasted) {
  RefusalStreaks streaks;
  for (int n = 0; n <= 10; n += 2) {
    EXPECT_TRUE(streaks.Lasting(AtSecond(n)).empty());
    streaks.Note(AtSecond(n), GroupId(2), "key", BusyError("locked", 10));
    streaks.Note(AtSecond(n), GroupId(3), "key", absl::InvalidArgumentError("too long"));
    streaks.Note(AtSecond(n), GroupId(4), "key", NotLeaderError(GroupId(4), StoreId(2), "b:1"));
  }
  auto lasting = streaks.Lasting(AtSecond(11));
  ASSERT_EQ(lasting.size(), 1U);
  EXPECT_EQ(lasting[0].group, GroupId(2));
  EXPECT_EQ(lasting[0].refusals, 6U);
  EXPECT_NE(lasting[0].cause.find("locked"), std::string::npos);
  EXPECT_TRUE(streaks.Lasting(AtSecond(16)).empty());
  streaks.Note(AtSecond(16), GroupId(2), "key", BusyError("locked", 10));
  EXPECT_TRUE(streaks.Lasting(AtSecond(16)).empty()) << "a pause begins a new streak";
}

}  // namespace
}  // namespace kvd::service
