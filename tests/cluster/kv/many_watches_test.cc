// Many watches of one client, which share a stream and a few threads.
#include <filesystem>
#include <latch>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/spread_keys.h"

namespace kvd {
namespace {

auto EntriesIn(const char* directory) {
  return std::distance(std::filesystem::directory_iterator(directory), {});
}

// The concatenated first bytes of the next `count` values.
std::string NextValues(Watcher& watcher, size_t count) {
  std::string values;
  while (values.size() < count) {
    auto next = watcher.Next();
    if (!next.ok()) return next.status().ToString();
    for (const Change& change : next->changes) values += change.value.front();
  }
  return values;
}

TEST(ManyWatches, TenThousandSurviveTheLossOfEachStore) {
  MiniCluster cluster(3);
  auto client = cluster.Connect(std::chrono::seconds(60));
  uint64_t start = client->Put("start", "").value().version;
  std::vector<std::unique_ptr<Watcher>> watchers(10'000);
  for (size_t i = 0; i < watchers.size(); ++i)
    watchers[i] = client->Watch({.start = "k", .end = absl::StrCat("l", i % 100), .after = start});
  for (int store = 1; store <= 3; ++store) {
    ASSERT_EQ(client->Put("k", "a").status(), absl::OkStatus());
    cluster.Kill(store);
    ASSERT_EQ(client->Put("k", "b").status(), absl::OkStatus());
    for (auto& watcher : watchers) ASSERT_EQ(NextValues(*watcher, 2), "ab");
    ASSERT_TRUE(cluster.Start(store));
  }
  EXPECT_LT(EntriesIn("/proc/self/task"), 200);
  EXPECT_LT(EntriesIn("/proc/self/fd"), 200);
}

TEST(ManyWatches, AreIndependentOfEachOtherAndOfTheClient) {
  MiniCluster cluster(1);
  auto client = cluster.Connect(std::chrono::seconds(60));
  std::latch release(1), called(1);
  auto blocked = client->Watch({}, [&](const auto&) { release.wait(); });
  auto unread = client->Watch({});
  auto fast = client->Watch({});
  auto other = client->Watch({.start = "once"}, [&](const absl::StatusOr<Changes>& next) {
    if (next.ok() && !next->changes.empty()) called.count_down();
  });
  for (const char* invalid : {"(", "\xff"})
    EXPECT_TRUE(
        absl::IsInvalidArgument(client->Watch({.value_matches = invalid})->Next().status()));
  // More than the store retains for watchers that share a reader.
  std::string expected;
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    EXPECT_TRUE(client->Put("k", std::string(200 << 10, letter)).ok());
    EXPECT_EQ(NextValues(*fast, 1), std::string(1, letter));
    expected += letter;
  }
  EXPECT_TRUE(client->Put("once", "!").ok());
  called.wait();
  release.count_down();
  client.reset();
  EXPECT_EQ(NextValues(*unread, expected.size() + 1), expected + "!");
}

}  // namespace
}  // namespace kvd
