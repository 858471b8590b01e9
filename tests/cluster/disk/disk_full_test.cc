// Real stores on small disks: writes stop before the disk is full and go on by themselves, reads
// and deletes never stop, and nothing acknowledged is lost.
#include <chrono>
#include <filesystem>
#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "tests/cluster/harness/disk_full_fixture.h"

namespace kvd {
namespace {

using testing::HasSubstr;

TEST_F(DiskFull, WritesStopBeforeItAndGoOnAfterDeletes) {
  Start(1, 1, 1);
  auto client = cluster_->Connect();
  EXPECT_EQ(ReserveBytes(1), 96u << 20);
  absl::Status refused = FillForGood(*client);
  EXPECT_TRUE(absl::IsResourceExhausted(refused)) << refused;
  EXPECT_THAT(std::string(refused.message()), HasSubstr("the disk of store 1 is nearly full: "));
  EXPECT_THAT(std::string(refused.message()),
              HasSubstr(" bytes are free, writes that add data need "));
  auto refuses = [](const auto& result) { return absl::IsResourceExhausted(result.status()); };
  auto shows = [&](std::vector<std::string> words, const char* text) {
    return absl::StrContains(cluster_->Kvctl(std::move(words)).output, text);
  };
  EXPECT_TRUE(WhileFull(*client, [&] { return refuses(client->Append("a", "b")); }));
  EXPECT_TRUE(WhileFull(*client, [&] { return refuses(client->Increment("n", 1)); }));
  EXPECT_TRUE(WhileFull(*client, [&] { return shows({"put", "k", "v"}, "bytes are free"); }));
  EXPECT_TRUE(WhileFull(
      *client, [&] { return shows({"status"}, "LOW, ") || shows({"status"}, "CRITICAL, "); }));
  EXPECT_TRUE(WhileFull(*client, [&] { return cluster_->Metric(1, "kvd_disk_state") >= 1; }));
  EXPECT_GT(kept_.size(), 100u);
  ExpectAllThere(*client);
  auto one = client->Delete(kept_.begin()->first);
  EXPECT_TRUE(one.ok()) << one.status();
  auto deleted = cluster_->Kvctl({"delete", "--prefix", "fill/"});
  EXPECT_EQ(deleted.exit_code, 0) << deleted.output;
  kept_.clear();
  EXPECT_TRUE(AwaitWrites(*client)) << cluster_->Log(1) << cluster_->Metrics(1);
  EXPECT_TRUE(AwaitDiskState(1, 0));
  EXPECT_TRUE(cluster_->Running(1));
  // The store accepts writes again before it has created the reserve.
  EXPECT_TRUE(MiniCluster::Await([&] { return ReserveBytes(1) == 96u << 20; }));
  ExpectAllThere(*client);
}

// Compactions lag behind them. What those need must be there when data stops.
TEST_F(DiskFull, AfterFastWritesDeletesMakeRoomToo) {
  // A delete can be sent again for as long as the retention: the client does so after 2 s.
  StartOn(1500, 1, 1, 1, {"--retention-s", "10"});
  std::string value = RandomValue();
  auto put = [&](int writer) {
    auto client = cluster_->Connect();
    auto end = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    for (int i = 0; std::chrono::steady_clock::now() < end; ++i) {
      if (!client->Put(absl::StrCat("fill/", writer, "/", i), value).ok()) return;
    }
  };
  std::vector<std::thread> writers;
  for (int writer = 0; writer < 8; ++writer) writers.emplace_back(put, writer);
  for (std::thread& writer : writers) writer.join();
  auto client = cluster_->Connect();
  auto deleted = cluster_->Kvctl({"--timeout-ms", "60000", "delete", "--prefix", "fill/"});
  EXPECT_EQ(deleted.exit_code, 0) << deleted.output;
  EXPECT_TRUE(AwaitWrites(*client)) << cluster_->Log(1) << cluster_->Metrics(1);
}

TEST_F(DiskFull, FilledByOthersItEndsAndServesWhatItCanAfterARestart) {
  Start(1, 1, 1);
  auto client = cluster_->Connect();
  for (int i = 0; i < 100; ++i) {
    std::string key = absl::StrCat("key", i);
    kept_[key] = std::string(100'000, static_cast<char>('a' + i % 26));
    ASSERT_TRUE(client->Put(key, kept_[key]).ok());
  }
  cluster_->Kill(1);
  Ballast(1, 0);
  ASSERT_EQ(std::filesystem::space(cluster_->DataDir(1)).available >> 20, 0u);
  ASSERT_TRUE(cluster_->Start(1)) << cluster_->Log(1);
  EXPECT_THAT(cluster_->Log(1), HasSubstr("releasing the reserve of 100663296 bytes"));
  EXPECT_LT(ReserveBytes(1), 96u << 20);
  ExpectAllThere(*client);
  EXPECT_TRUE(absl::IsResourceExhausted(client->Put("more", "data").status()));
  ASSERT_TRUE(client->Delete("key7").ok());
  kept_.erase("key7");
  RemoveBallast(1);
  EXPECT_TRUE(AwaitWrites(*client)) << cluster_->Log(1);
  EXPECT_TRUE(MiniCluster::Await([&] { return ReserveBytes(1) == 96u << 20; }));
  ExpectAllThere(*client);
  EXPECT_FALSE((*client->Get("key7")).has_value());
}

TEST_F(DiskFull, AFullFollowerLagsAndCatchesUp) {
  Start(3, 3, 3);
  if (cluster_->Leader() == 3) {
    ASSERT_EQ(cluster_->Kvctl({"member", "transfer", "1"}).exit_code, 0);
  }
  auto client = cluster_->Connect();
  Ballast(3, 10);
  // The store reports a low disk before it gives its reserve back. That room must be filled too.
  ASSERT_TRUE(MiniCluster::Await([&] { return ReserveBytes(3) == 0; }, 30));
  BallastForGood(3, 10);
  ASSERT_TRUE(AwaitDiskState(3, 2)) << cluster_->Metrics(3);
  for (int i = 0; i < 300; ++i) {
    std::string key = absl::StrCat("key", i);
    kept_[key] = std::string(100'000, static_cast<char>('a' + i % 26));
    auto put = client->Put(key, kept_[key]);
    ASSERT_TRUE(put.ok()) << put.status();
  }
  EXPECT_TRUE(cluster_->Running(3));
  EXPECT_EQ(cluster_->Metric(3, "kvd_disk_state"), 2) << "it takes nothing in";
  RemoveBallast(3);
  EXPECT_TRUE(AwaitDiskState(3, 0));
  EXPECT_TRUE(cluster_->Converged());
  EXPECT_EQ(cluster_->Kvctl({"verify"}).exit_code, 0);
  ExpectAllThere(*client);
}

}  // namespace
}  // namespace kvd
