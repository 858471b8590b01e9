// One flipped bit in the first data block of a file that is not its level's first. RocksDB 7.8 then
// ends scans early with status OK: a scan, an export and a job gave 164,718 of 300,000 rows, and
// stores that joined got only those. Now each read is whole or an error, and so is each new
// replica.
#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "client/tools/admin/cluster_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

constexpr int kKeys = 3000;

void Load(MiniCluster& cluster) {
  Random random(1);
  std::string rows;
  for (int i = 0; i < kKeys; ++i) {
    absl::StrAppend(&rows, "key", i, "\t");
    for (int n = 0; n < 700; ++n) rows.push_back(static_cast<char>('a' + random.Below(26)));
    rows.push_back('\n');
  }
  // The rows must be stored versions, not blocks of a bulk change, when the store stops.
  Finished imported = cluster.Kvctl({"import", "--no-atomic", "--format", "raw", "-"}, rows);
  ASSERT_EQ(imported.exit_code, 0) << imported.output;
}

// Of the store's state, which is rewritten into many files first: one in the middle of the keys.
std::string FileOfKeys(const std::string& data_dir) {
  storage::RocksEngineOptions options;
  options.file_bytes = 100 << 10;
  auto engine = storage::RocksEngine::Open(data_dir + "/data", options);
  KVD_CHECK_MSG(engine.ok() && (*engine)->CompactAll().ok(), data_dir);
  rocksdb::ColumnFamilyMetaData family;
  (*engine)->db()->GetColumnFamilyMetaData(&family);
  std::vector<std::string> files;
  for (const rocksdb::SstFileMetaData& file : family.levels.back().files) {
    if (storage::IsVersionKey(file.smallestkey))
      files.push_back(absl::StrCat(file.directory, "/", file.relative_filename));
  }
  KVD_CHECK_MSG(files.size() > 5, absl::StrCat(files.size(), " files"));
  return files[files.size() / 2];
}

// In the first data block. Done twice, it is undone.
void FlipBit(const std::string& path) {
  constexpr std::streamoff kAt = 100;
  std::fstream io(path, std::ios::binary | std::ios::in | std::ios::out);
  io.seekg(kAt);
  char byte = static_cast<char>(io.get() ^ 0x10);
  io.seekp(kAt);
  io.put(byte);
  ASSERT_TRUE(io.good()) << path;
}

// Each of these gives every row, or fails.
void ExpectWholeOrError(MiniCluster& cluster) {
  Finished scan = cluster.Kvctl({"scan", "key", "--count"});
  if (scan.exit_code == 0) {
    EXPECT_EQ(scan.output, absl::StrCat(kKeys, "\n"));
  }
  Finished exported = cluster.Kvctl({"export", "--prefix", "key", "--format", "raw", "-"});
  if (exported.exit_code == 0) {
    EXPECT_GE(std::count(exported.output.begin(), exported.output.end(), '\n'), kKeys);
  }
  Finished job = cluster.Kvctl({"job", "run", "copy", "--input", "prefix:key", "--output",
                                "prefix:copy/", "--attempts", "1"});
  if (job.exit_code == 0) {
    EXPECT_THAT(job.output, testing::HasSubstr(absl::StrCat(" ", kKeys, " records")));
  }
}

void ExpectWhole(MiniCluster& cluster) {
  ASSERT_TRUE(cluster.Converged());
  Finished verified;
  EXPECT_TRUE(MiniCluster::Await([&] {
    verified = cluster.Kvctl({"verify"});
    return verified.exit_code == 0;
  })) << verified.output;
  Finished scan = cluster.Kvctl({"scan", "key", "--count"});
  EXPECT_EQ(scan.output, absl::StrCat(kKeys, "\n"));
}

TEST(SkippedFile, OfOneReplicaIsRebuilt) {
  MiniCluster cluster(3, {"--block-cache-mb", "1", "--row-cache-mb", "0", "--log-keep-mb", "1"});
  Load(cluster);
  int victim = cluster.Leader();
  ASSERT_EQ(cluster.Terminate(victim), 0);
  std::string file = FileOfKeys(cluster.DataDir(victim));
  ASSERT_TRUE(cluster.Start(victim));
  ASSERT_TRUE(cluster.Converged());
  (void)cluster.Kvctl({"member", "transfer", std::to_string(victim)});
  FlipBit(file);
  ASSERT_TRUE(MiniCluster::Await(
      [&] {
        ExpectWholeOrError(cluster);
        (void)cluster.Kvctl({"verify"});
        return cluster.Metric(victim, "kvd_state_rebuilds_total") >= 1 &&
               cluster.Metric(victim, "kvd_state_missing{group=\"2\"}") == 0;
      },
      60))
      << cluster.Log(victim);
  cluster.Add();
  ExpectWholeOrError(cluster);
  ExpectWhole(cluster);
}

// Nobody can help: the stores that join get nothing rather than a part. Once the file is whole
// again, all is there.
TEST(SkippedFile, OfTheOnlyReplicaIsNotSpread) {
  MiniCluster cluster(1, {"--block-cache-mb", "1", "--row-cache-mb", "0", "--log-keep-mb", "1"});
  Load(cluster);
  ASSERT_EQ(cluster.Terminate(1), 0);
  std::string file = FileOfKeys(cluster.DataDir(1));
  FlipBit(file);
  ASSERT_TRUE(cluster.Start(1));
  Finished scan = cluster.Kvctl({"scan", "key", "--count"});
  EXPECT_NE(scan.exit_code, 0) << scan.output;
  cluster.Add();
  cluster.Add();
  for (int i = 0; i < 5; ++i) ExpectWholeOrError(cluster);
  ASSERT_EQ(cluster.Terminate(1), 0);
  // It is gone if the new stores found all entries in the log: then they had a whole state before
  // this one, which has given its own up.
  if (std::filesystem::exists(file)) FlipBit(file);
  ASSERT_TRUE(cluster.Start(1));
  ASSERT_TRUE(MiniCluster::Await(
      [&] {
        auto status =
            client::ClusterClient({}, std::chrono::seconds(1)).StatusOf(cluster.Address(3));
        const v1::GroupStatus* group = status.ok() ? DataGroupOf(*status) : nullptr;
        return group != nullptr && group->replicas_size() == 3;
      },
      60));
  ExpectWhole(cluster);
}

}  // namespace
}  // namespace kvd
