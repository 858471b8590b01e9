#include "tests/cluster/harness/spread_keys.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace kvd {

std::string SpreadKey(int i) { return absl::StrCat("key", 1'000 + i); }

void SpreadKeys(MiniCluster* cluster) {
  EXPECT_TRUE(MiniCluster::Await(
      [&] {
        std::string groups = cluster->Kvctl({"group", "list"}).output;
        return absl::StrContains(groups, "\n4 ") && !absl::StrContains(groups, "creating");
      },
      60));
  for (int i = 100; i < 900; i += 100) {
    auto split = cluster->Kvctl({"shard", "split", SpreadKey(i)});
    EXPECT_EQ(split.exit_code, 0) << split.output;
  }
  auto scattered = cluster->Kvctl({"--timeout-ms", "30000", "shard", "scatter"});
  EXPECT_EQ(scattered.exit_code, 0) << scattered.output;
  EXPECT_TRUE(absl::StrContains(scattered.output, "of 9 shards are done")) << scattered.output;
}

}  // namespace kvd
