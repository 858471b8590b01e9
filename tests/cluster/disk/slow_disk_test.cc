// Three stores whose data is far larger than what they may keep in memory, on disks where each read
// takes a millisecond: everything that clients and operators ask for gives the right answer, and no
// loop has ever waited for a disk.
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>

#include <cstdlib>
#include <filesystem>
#include <map>
#include <random>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/paths.h"

namespace kvd {
namespace {

constexpr int kKeys = 5'000;
constexpr size_t kValueBytes = 1'500;

// For every process that is started as long as it lives.
class SlowDisk {
 public:
  SlowDisk() {
    setenv("SLOW_DISK_US", "1000", 1);
    setenv("LD_PRELOAD", BuildPath("tests/cluster/libkvd_slow_disk.so").c_str(), 1);
  }
  ~SlowDisk() {
    unsetenv("LD_PRELOAD");
    unsetenv("SLOW_DISK_US");
  }
};

class SlowDiskTest : public testing::Test {
 protected:
  using Rows = std::map<std::string, std::string>;

  // One group for each store; from then on nothing is moved but by the test.
  SlowDiskTest() {
    for (const char* group : {"3", "4"}) {
      std::string leads = absl::StrCat("kvd_raft_is_leader{group=\"", group, "\"}");
      EXPECT_TRUE(MiniCluster::Await([&] { return Sum(leads) == 1; }, 60));
    }
    for (const char* setting : {"auto-split", "auto-merge", "auto-balance"})
      Run({"setting", "set", setting, "0"});
    for (int i = 0; i < kKeys; ++i) rows_[KeyOf(i)] = Noise();
    Put(rows_);
  }

  void Put(const Rows& rows) {
    WriteOptions options;
    options.atomic = false;
    std::vector<Operation> puts;
    size_t left = rows.size();
    for (const auto& [key, value] : rows) {
      puts.push_back(Operation::Put(key, value));
      if (--left != 0 && puts.size() < 100) continue;
      EXPECT_TRUE(client_->Batch(puts, options).ok());
      puts.clear();
    }
  }
  // So much that what was written before is no longer in memory.
  void PutOthers() {
    Rows others;
    for (int i = 0; i < 1'000; ++i) others[absl::StrCat("other", i)] = Noise();
    Put(others);
  }

  static std::string KeyOf(int i) { return absl::StrCat("key", absl::Dec(i, absl::kZeroPad5)); }
  std::string AnyKey() { return KeyOf(static_cast<int>(random_() % kKeys)); }
  // Hardly to be compressed.
  std::string Noise() {
    constexpr std::string_view kLetters =
        "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    std::string noise;
    while (noise.size() < kValueBytes) noise += kLetters[random_() % kLetters.size()];
    return noise;
  }
  std::optional<std::string> Known(const std::string& key) const {
    auto found = rows_.find(key);
    return found == rows_.end() ? std::nullopt : std::optional(found->second);
  }
  static std::optional<std::string> BytesOf(const std::optional<Value>& value) {
    return value ? std::optional(value->bytes) : std::nullopt;
  }

  void ReadEveryWay() {
    for (int i = 0; i < 300; ++i) {
      std::string key = AnyKey();
      auto got = client_->Get(key);
      ASSERT_TRUE(got.ok()) << got.status();
      ASSERT_EQ(BytesOf(*got), Known(key)) << key;
    }
    for (int i = 0; i < 10; ++i) {
      std::vector<std::string> keys;
      while (keys.size() < 50) keys.push_back(AnyKey());
      auto got = client_->MultiGet(keys);
      ASSERT_TRUE(got.ok()) << got.status();
      for (size_t k = 0; k < keys.size(); ++k) ASSERT_EQ(BytesOf((*got)[k]), Known(keys[k]));
    }
    for (bool reverse : {false, true}) ASSERT_EQ(Scan("key", reverse), rows_);
  }
  // What lies under a prefix, without it if it is not "key".
  Rows Scan(const std::string& prefix, bool reverse) {
    ScanOptions options;
    options.start = prefix;
    options.end = prefix + "~";
    options.reverse = reverse;
    Rows rows;
    auto scanner = client_->Scan(options);
    while (scanner->Next())
      rows[scanner->key().substr(prefix == "key" ? 0 : prefix.size())] = scanner->value().bytes;
    EXPECT_TRUE(scanner->status().ok()) << scanner->status();
    return rows;
  }

  // What a write does depends on a value that only the disk has.
  void WriteByWhatIsThere() {
    for (int i = 0; i < 200; ++i) {
      std::string key = AnyKey(), other = AnyKey(), value = Noise();
      bool holds = random_() % 2 == 0;
      WriteOptions options;
      options.conditions = {Condition::ValueEquals(other, holds ? Known(other).value_or("") : "?")};
      if (!rows_.contains(other)) options.conditions = {Condition::Absent(other)}, holds = true;
      auto put = client_->Put(key, value, options);
      ASSERT_TRUE(put.ok()) << put.status();
      ASSERT_EQ(put->applied, holds);
      if (holds) rows_[key] = value;
      std::string gone = AnyKey();
      auto deleted = client_->Delete(gone);
      ASSERT_TRUE(deleted.ok()) << deleted.status();
      ASSERT_EQ(deleted->existed, rows_.erase(gone) == 1);
      std::string grown = AnyKey();
      auto appended = client_->Append(grown, "more");
      ASSERT_TRUE(appended.ok()) << appended.status();
      ASSERT_EQ(appended->length, (rows_[grown] += "more").size());
    }
    auto deleted = client_->DeleteRange(KeyOf(1'000), KeyOf(1'300));
    ASSERT_TRUE(deleted.ok()) << deleted.status();
    auto first = rows_.lower_bound(KeyOf(1'000)), end = rows_.lower_bound(KeyOf(1'300));
    ASSERT_EQ(deleted->deleted, static_cast<uint64_t>(std::distance(first, end)));
    rows_.erase(first, end);
  }

  // Each write comes twice; in between the first one leaves the memory.
  void SendTwice() {
    auto kv = v1::Kv::NewStub(
        grpc::CreateChannel(cluster_.Address(1), grpc::InsecureChannelCredentials()));
    uint64_t token = client_->Put("token", "")->version;
    for (uint32_t attempt : {1, 2}) {
      for (uint64_t i = 1; i <= 100; ++i) {
        v1::IncrementRequest request;
        request.set_key(absl::StrCat("counter", i));
        request.set_delta(static_cast<int64_t>(i));
        v1::Writer* writer = request.mutable_header()->mutable_writer();
        writer->set_client_id(i);
        writer->set_sequence(1);
        writer->set_attempt(attempt);
        writer->set_token(token);
        grpc::ClientContext context;
        v1::WriteResponse response;
        grpc::Status status = kv->Increment(&context, request, &response);
        ASSERT_TRUE(status.ok()) << status.error_message();
        ASSERT_EQ(response.counter(), static_cast<int64_t>(i));
      }
      PutOthers();
    }
  }

  void LetKeysEnd() {
    WriteOptions options;
    options.ttl = std::chrono::seconds(2);
    for (int i = 0; i < 1'000; ++i)
      ASSERT_TRUE(client_->Put(absl::StrCat("ends", i), Noise(), options).ok());
    ASSERT_TRUE(MiniCluster::Await([&] { return Scan("ends", false).empty(); }));
  }

  // Once the deletes are history, and that is on disk, each store goes through all its keys. Nobody
  // else reads meanwhile.
  void AwaitSweep() {
    double before = Sum("kvd_disk_reads_total");
    ASSERT_TRUE(MiniCluster::Await(
        [&] {
          PutOthers();
          return Sum("kvd_disk_reads_total") > before + 100;
        },
        120));
  }

  void Run(std::vector<std::string> words) {
    Finished ran = cluster_.Kvctl(std::move(words));
    ASSERT_EQ(ran.exit_code, 0) << ran.output;
  }
  // The shard's new group is another one than it had.
  void SplitAndMove() {
    Run({"shard", "split", KeyOf(2'500)});
    int moved = 0;
    for (const char* group : {"2", "3", "4"}) {
      moved += cluster_.Kvctl({"shard", "move", "2", group}).exit_code == 0 ? 1 : 0;
    }
    ASSERT_GE(moved, 2);
  }
  void Export() {
    std::string path = directory_.path() + "/rows";
    Run({"export", path, "--format", "raw", "--prefix", "key"});
    std::string wanted;
    for (const auto& [key, value] : rows_) absl::StrAppend(&wanted, key, "\t", value, "\n");
    EXPECT_TRUE(ReadAll(path) == wanted);
  }

  double Sum(const std::string& metric) {
    double sum = 0;
    for (int n = 1; n <= cluster_.size(); ++n) sum += cluster_.Metric(n, metric);
    return sum;
  }
  // Both counters come from one scrape, because a transfer of leadership raises both.
  double UnplannedElections() {
    double sum = 0;
    for (int n = 1; n <= cluster_.size(); ++n) {
      const std::string metrics = cluster_.Metrics(n);
      sum += MetricIn(metrics, "kvd_raft_elections_won_total") -
             MetricIn(metrics, "kvd_raft_transfers_received_total");
    }
    return sum;
  }

  std::mt19937_64 random_{7};
  Rows rows_;  // what must be there
  ScratchDirectory directory_;
  SlowDisk disk_;
  MiniCluster cluster_{
      3,
      {"--cores", "4", "--loops", "2", "--block-cache-mb", "1", "--row-cache-mb", "1",
       "--write-buffer-mb", "1", "--retention-s", "30", "--election-timeout-ms", "3000"}};
  std::unique_ptr<Client> client_ = cluster_.Connect(std::chrono::seconds(30));
};

TEST_F(SlowDiskTest, HoldsUpNoLoop) {
  // The scheduler may still be transferring the leadership of the new groups.
  ASSERT_TRUE(MiniCluster::Await(
      [&] {
        return cluster_.Kvctl({"-o", "json", "op", "list"}).output.find("operation_id") ==
               std::string::npos;
      },
      60));
  double elections = UnplannedElections();
  ASSERT_NO_FATAL_FAILURE(ReadEveryWay());
  ASSERT_NO_FATAL_FAILURE(WriteByWhatIsThere());
  ASSERT_NO_FATAL_FAILURE(SendTwice());
  ASSERT_NO_FATAL_FAILURE(LetKeysEnd());
  EXPECT_EQ(UnplannedElections(), elections);
  ASSERT_NO_FATAL_FAILURE(SplitAndMove());
  ASSERT_NO_FATAL_FAILURE(ReadEveryWay());
  ASSERT_NO_FATAL_FAILURE(Export());
  ASSERT_NO_FATAL_FAILURE(
      Run({"job", "run", "copy", "--input", "prefix:key", "--output", "prefix:copy/"}));
  EXPECT_EQ(Scan("copy/", false), rows_);
  // Its replicas go to another store, as snapshots.
  cluster_.Add();
  ASSERT_NO_FATAL_FAILURE(Run({"store", "drain", "2", "--wait"}));
  ASSERT_NO_FATAL_FAILURE(ReadEveryWay());
  ASSERT_NO_FATAL_FAILURE(AwaitSweep());
  EXPECT_GT(Sum("kvd_disk_reads_total"), kKeys);
  for (int n = 1; n <= cluster_.size(); ++n)
    EXPECT_EQ(cluster_.Metric(n, "kvd_loop_disk_reads_total"), 0) << "store " << n;
}

}  // namespace
}  // namespace kvd
