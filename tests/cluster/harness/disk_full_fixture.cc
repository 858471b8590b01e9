#include "tests/cluster/harness/disk_full_fixture.h"

#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"

namespace kvd {
namespace {

const std::vector<std::string> kFlags = {"--disk-low-water-mb", "64", "--disk-reserve-mb", "96",
                                         "--write-buffer-mb",   "1",  "--log-keep-mb",     "4",
                                         "--retention-s",       "2"};

}  // namespace

void DiskFull::SetUp() {
  if (geteuid() != 0) GTEST_SKIP() << "a small disk can be mounted by root only";
}

void DiskFull::TearDown() {
  cluster_.reset();
  for (const std::string& path : mounted_) umount2(path.c_str(), MNT_DETACH);
}

void DiskFull::Start(int stores, int first_small, int last_small) {
  StartOn(320, stores, first_small, last_small, kFlags);
}

void DiskFull::StartOn(size_t disk_mb, int stores, int first_small, int last_small,
                       const std::vector<std::string>& flags) {
  cluster_ = std::make_unique<MiniCluster>(stores, flags, [&](const MiniCluster& cluster) {
    for (int n = first_small; n <= last_small; ++n) {
      std::string path = cluster.DataDir(n);
      std::filesystem::create_directories(path);
      std::string size = absl::StrCat("size=", disk_mb, "m");
      KVD_CHECK(mount("kvd-test", path.c_str(), "tmpfs", 0, size.c_str()) == 0);
      mounted_.push_back(path);
    }
  });
}

std::string DiskFull::RandomValue() {
  std::string value(256 << 10, '\0');
  for (char& c : value) c = static_cast<char>(random_.Next());
  return value;
}

absl::Status DiskFull::Fill(Client& client) {
  for (int i = 0; i < 2000; ++i) {
    std::string value = RandomValue();
    std::string key = absl::StrCat("fill/", next_++);
    auto put = client.Put(key, value);
    if (!put.ok()) return put.status();
    kept_[key] = value;
  }
  return absl::OkStatus();
}

void DiskFull::ExpectAllThere(Client& client) {
  for (const auto& [key, value] : kept_) {
    auto got = client.Get(key);
    ASSERT_TRUE(got.ok()) << got.status();
    ASSERT_TRUE(got->has_value() && (*got)->bytes == value) << key;
  }
}

void DiskFull::Ballast(int n, uint64_t left_mb) {
  std::string path = cluster_->DataDir(n) + "/ballast";
  std::ofstream out(path, std::ios::binary | std::ios::app);
  std::string block(1 << 20, 'b');
  while (std::filesystem::space(cluster_->DataDir(n)).available > (left_mb << 20) &&
         out.write(block.data(), static_cast<std::streamsize>(block.size())).flush()) {
  }
}

void DiskFull::BallastForGood(int n, uint64_t left_mb) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::seconds kQuiet(2);
  auto free_mb = [&] { return std::filesystem::space(cluster_->DataDir(n)).available >> 20; };
  auto quiet_since = Clock::now();
  uint64_t least = free_mb();
  EXPECT_TRUE(MiniCluster::Await([&] {
    // On a busy machine, a compaction may be due for long before it begins.
    bool compacts = cluster_->Metric(n, "kvd_rocksdb_running_compactions") > 0 ||
                    cluster_->Metric(n, "kvd_rocksdb_pending_compaction_bytes") > 0;
    if (compacts || free_mb() + 4 < least) {
      least = free_mb();
      quiet_since = Clock::now();
    }
    return Clock::now() > quiet_since + kQuiet;
  }));
  quiet_since = Clock::now();
  EXPECT_TRUE(MiniCluster::Await([&] {
    auto now = Clock::now();
    if (free_mb() > left_mb) quiet_since = now;
    Ballast(n, left_mb);
    return now > quiet_since + kQuiet;
  }));
}

void DiskFull::RemoveBallast(int n) { std::filesystem::remove(cluster_->DataDir(n) + "/ballast"); }

bool DiskFull::AwaitDiskState(int n, double state) {
  return MiniCluster::Await([&] { return cluster_->Metric(n, "kvd_disk_state") == state; }, 30);
}

bool DiskFull::AwaitWrites(Client& client, int seconds) {
  return MiniCluster::Await(
      [&] {
        std::string key = absl::StrCat("again/", next_++);
        if (!client.Put(key, "value").ok()) return false;
        kept_[key] = "value";
        return true;
      },
      seconds);
}

absl::Status DiskFull::FillForGood(Client& client) {
  absl::Status refused;
  do {
    refused = Fill(client);
  } while (AwaitWrites(client, 5));
  return refused;
}

bool DiskFull::WhileFull(Client& client, const std::function<bool()>& seen) {
  auto look = [&] {
    if (seen()) return true;
    (void)Fill(client);
    return false;
  };
  return MiniCluster::Await(look, 60);
}

uint64_t DiskFull::ReserveBytes(int n) {
  struct stat found;
  if (stat((cluster_->DataDir(n) + "/RESERVE").c_str(), &found) != 0) return 0;
  return static_cast<uint64_t>(found.st_blocks) * 512;
}

}  // namespace kvd
