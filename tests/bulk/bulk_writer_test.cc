// The SDK's bulk changes on real stores.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "kvd/bulk.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

class BulkWriterTest : public testing::Test {
 protected:
  static void SetUpTestSuite() { cluster_ = std::make_unique<MiniCluster>(3); }
  static void TearDownTestSuite() { cluster_.reset(); }

  void SetUp() override {
    ASSERT_TRUE(MiniCluster::Await([this] { return bulk_->CheckSupported().ok(); }));
  }

  std::string Read(const std::string& key, uint64_t at = 0) {
    ReadOptions options;
    if (at != 0) options = {.consistency = Consistency::kSnapshot, .timestamp = at};
    auto got = client_->Get(key, options);
    return !got.ok() ? got.status().ToString() : *got ? (*got)->bytes : "missing";
  }

  uint64_t Count(const std::string& start, const std::string& end) {
    auto scanner = client_->Scan({.start = start, .end = end, .count_only = true});
    while (scanner->Next()) {
    }
    EXPECT_TRUE(scanner->status().ok()) << scanner->status();
    return scanner->count();
  }

  static inline std::unique_ptr<MiniCluster> cluster_;
  std::unique_ptr<Client> client_ = cluster_->Connect();
  std::unique_ptr<Bulk> bulk_ =
      *Bulk::Connect({.addresses = absl::StrSplit(cluster_->Addresses(), ',')});
};

TEST_F(BulkWriterTest, MergesAndReplacesAtOneTimestamp) {
  for (const char* key : {"m/kept", "m/deleted", "r/old"}) ASSERT_TRUE(client_->Put(key, "1").ok());
  auto writer = *bulk_->NewWriter(
      {.ranges = {{"r/", "r0", true}, {"m/", "m0", false}}, .memory_bytes = 64 << 10});
  for (int i = 0; i < 5000; ++i) ASSERT_TRUE(writer->Put(absl::StrCat("r/", i), "2").ok());
  ASSERT_TRUE(writer->Delete("m/deleted").ok());
  ASSERT_TRUE(writer->Put("m/ttl", "3", std::chrono::hours(1)).ok());
  auto result = writer->Commit();
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_EQ(result->rows, 5002U);
  EXPECT_EQ(Count("r/", "r0"), 5000U);
  EXPECT_EQ(Read("m/kept") + Read("m/deleted") + Read("r/old"), "1missingmissing");
  EXPECT_EQ(Read("r/old", result->timestamp - 1) + Read("r/7", result->timestamp - 1), "1missing");
  Value expiring = client_->Get("m/ttl").value().value();
  EXPECT_EQ(expiring.version, result->timestamp);
  EXPECT_GT(expiring.expires_at, result->timestamp);

  ASSERT_TRUE(bulk_->DeleteRange("r/", "r0").ok());
  EXPECT_EQ(Count("r/", "r0"), 0U);
}

TEST_F(BulkWriterTest, AnExclusiveChangeReadsAtOpenedAndReleasesItsRange) {
  ASSERT_TRUE(client_->Put("x/a", "1").ok());
  BulkOptions options{.ranges = {{"x/", "x0"}}, .exclusive = true, .conflict_timeout = {}};
  auto writer = *bulk_->NewWriter(options);
  EXPECT_TRUE(absl::IsAborted(bulk_->NewWriter(options).status()));
  ASSERT_TRUE(writer->Put("x/a", Read("x/a", writer->opened()) + "2").ok());
  ASSERT_TRUE(writer->Commit().ok());
  options.conflict_timeout = std::chrono::minutes(1);
  ASSERT_TRUE((*bulk_->NewWriter(options))->Put("x/a", "abandoned").ok());
  ASSERT_TRUE(client_->Append("x/a", "3").ok());
  EXPECT_EQ(Read("x/a"), "123");
}

TEST_F(BulkWriterTest, SurvivesTheLossOfTheLeader) {
  int killed = 0;
  BulkOptions options{.ranges = {{"k/", "k0"}}};
  options.progress = [&](const BulkProgress&) {
    if (killed == 0) cluster_->Kill(killed = cluster_->Leader());
  };
  auto writer = *bulk_->NewWriter(options);
  for (int i = 0; i < 300; ++i)
    ASSERT_TRUE(writer->Put(absl::StrCat("k/", i), std::string(40'000, 'v')).ok());
  auto result = writer->Commit();
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_EQ(Count("k/", "k0"), 300U);
  EXPECT_TRUE(cluster_->Start(killed));
}

}  // namespace
}  // namespace kvd
