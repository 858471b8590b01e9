// The engine with large values in blob files: reads, sizes, corruption and the return of space.
#include <rocksdb/db.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <set>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"
#include "raft/rocks/compaction_pace.h"
#include "server/storage/engine/middle.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"
#include "server/storage/rocks/blob_gc.h"
#include "server/storage/rocks/direct_iterator.h"
#include "tests/scratch_directory.h"

namespace kvd::storage {
namespace {

class BlobFiles : public testing::Test {
 protected:
  static constexpr GroupId kGroup{2};
  static constexpr uint64_t kLarge = 2 * kBlobBytesMin;
  static constexpr uint64_t kAmple = uint64_t{1} << 40;

  BlobFiles() {
    for (char& c : noise_) c = static_cast<char>(random_.Next());
    Open();
    EXPECT_TRUE(engine_->EnableBlobFiles().ok());
  }
  void Open() {
    engine_.reset();
    RocksEngineOptions options;
    options.file_bytes = 512 << 10;
    options.safe_point = [this](const Engine&, GroupId) { return Timestamp(safe_point_.load()); };
    engine_ = *RocksEngine::Open(directory_.path() + "/data", options);
  }

  static std::string Key(uint64_t n, uint64_t at = 1) {
    return VersionKey(kGroup, absl::StrCat(absl::Dec(n, absl::kZeroPad6)), Timestamp(at));
  }
  std::string Value(uint64_t n, uint64_t bytes = kLarge,
                    VersionKind kind = VersionKind::kValue) const {
    return Encode({.kind = kind, .value = std::string_view(noise_).substr(n, bytes)});
  }
  void Put(const std::string& key, const std::string& value) {
    auto batch = engine_->NewBatch();
    batch->Put(key, value);
    ASSERT_TRUE(engine_->Write(*batch).ok());
  }
  void Fill(uint64_t keys) {
    for (uint64_t n = 0; n < keys; ++n) Put(Key(n), Value(n));
    ASSERT_TRUE(engine_->Flush().ok());
  }
  bool Has(const std::string& key) const { return engine_->Get(key).value().has_value(); }
  void Collect(uint64_t spare_bytes = kAmple) {
    raft::Hurry hurry;  // a busy test machine has no spare CPU time
    BlobGc pass(engine_.get(), {});
    for (int steps = 0; pass.Step(spare_bytes); ++steps) ASSERT_LT(steps, 1000);
  }
  // In units of large values.
  uint64_t Stored() const { return engine_->Property("rocksdb.live-blob-file-size") / kLarge; }
  std::set<std::filesystem::path> Files() const {
    std::set<std::filesystem::path> files;
    for (const auto& file : std::filesystem::directory_iterator(directory_.path() + "/data")) {
      if (file.path().extension() == ".blob") files.insert(file.path());
    }
    return files;
  }

  Random random_{1};
  std::string noise_ = std::string(2 * kLarge, '\0');
  std::atomic<uint64_t> safe_point_ = 0;
  ScratchDirectory directory_;
  std::unique_ptr<RocksEngine> engine_;
};

TEST_F(BlobFiles, AreWrittenOnlyOnceEnabledAndOnlyForLargeValues) {
  Open();
  Fill(10);
  EXPECT_TRUE(Files().empty());
  ASSERT_TRUE(engine_->EnableBlobFiles().ok());
  Put(Key(10), Value(10, kBlobBytesMin - 100));
  ASSERT_TRUE(engine_->CompactAll().ok());
  EXPECT_EQ(Stored(), 10u);
  Open();
  for (uint64_t n = 0; n < 10; ++n) EXPECT_EQ(*engine_->Get(Key(n)), Value(n));
}

TEST_F(BlobFiles, ManySmallOnesAreMerged) {
  for (uint64_t n = 0; n < 100; ++n) {
    Put(Key(n), Value(n));
    Put(Key(1'000), Value(n, 10));  // as a group's applied index
    ASSERT_TRUE(engine_->Flush().ok());
    Collect();
    ASSERT_LT(Files().size(), 50u);
  }
  for (uint64_t n = 0; n < 100; ++n) EXPECT_EQ(*engine_->Get(Key(n)), Value(n));
}

TEST_F(BlobFiles, CountInSizesWhereTheirKeysAre) {
  for (uint64_t n = 600; n < 5'000; ++n) Put(Key(n), Value(n, 20));
  Fill(600);
  auto values = [](uint64_t bytes) { return static_cast<double>(bytes) / kLarge; };
  EXPECT_NEAR(values(engine_->ApproximateBytes(Key(100), Key(300))), 200, 15);
  EXPECT_NEAR(values(engine_->RawBytes(Key(100), Key(300))), 200, 15);
  EXPECT_LT(values(engine_->ApproximateBytes(Key(600), Key(5'000))), 15);
  EXPECT_GE(values(engine_->DiskBytes()), 600);
  std::string middle = MiddleKey(*engine_, Key(0), Key(5'000)).value();
  EXPECT_GT(middle, Key(250));
  EXPECT_LT(middle, Key(350));
}

TEST_F(BlobFiles, AreReadByTheDirectIterator) {
  auto value = [this](uint64_t n) { return Value(n, n % 100 == 0 ? kLarge : 500); };
  for (uint64_t n = 0; n <= 2'000; ++n) Put(Key(n), value(n));
  ASSERT_TRUE(engine_->Flush().ok());
  auto view = engine_->Snapshot();
  Put(Key(100), Value(7));
  auto it = view->NewIterator({.lower = Key(0), .upper = Key(2'000), .bulk = true});
  uint64_t n = 0;
  for (it->Seek(Key(0)); it->Valid(); it->Next(), ++n) ASSERT_TRUE(it->value() == value(n)) << n;
  EXPECT_EQ(n, 2'000u);
  EXPECT_TRUE(dynamic_cast<DirectIterator&>(*it).direct());
}

TEST_F(BlobFiles, AreDataLossIfTruncatedOrMissing) {
  for (uint64_t n = 1; n < 2'000; ++n) Put(Key(n), Value(n, n == 900 ? kLarge : 500));
  ASSERT_TRUE(engine_->Flush().ok());
  std::filesystem::path file = *Files().begin();
  for (bool missing : {false, true}) {
    std::filesystem::resize_file(file, kLarge / 2);
    if (missing) std::filesystem::remove(file);
    Open();
    EXPECT_TRUE(absl::IsDataLoss(engine_->Get(Key(900)).status()));
    auto view = engine_->Snapshot();
    for (bool bulk : {false, true}) {
      auto it = view->NewIterator({.lower = Key(0), .upper = Key(2'000), .bulk = bulk});
      for (it->Seek(Key(0)); it->Valid();) it->Next();
      EXPECT_TRUE(absl::IsDataLoss(it->status())) << it->status();
    }
  }
}

TEST_F(BlobFiles, AreNeitherReadNorRewrittenByCompactions) {
  Fill(40);
  auto files = Files();
  for (const auto& file : files) std::filesystem::resize_file(file, 0);
  safe_point_ = 10;
  ASSERT_TRUE(engine_->CompactAll().ok());
  Collect();
  EXPECT_EQ(Files(), files);
}

TEST_F(BlobFiles, HideOlderVersionsOnlyIfTheyAreValuesAtOrBelowTheSafePoint) {
  Fill(3);
  Put(Key(0, 2), Value(0));
  Put(Key(1, 2), Value(0, kLarge, VersionKind::kOutcome));
  Put(Key(2, 3), Value(0));
  safe_point_ = 2;
  ASSERT_TRUE(engine_->CompactAll().ok());
  EXPECT_FALSE(Has(Key(0)));
  for (const std::string& key : {Key(0, 2), Key(1), Key(2), Key(2, 3)}) EXPECT_TRUE(Has(key));
}

TEST_F(BlobFiles, ReturnTheSpaceOfOverwrittenValues) {
  Fill(100);
  for (uint64_t n = 0; n < 100; n += 2) Put(Key(n, 2), Value(n, 10));
  Collect();
  EXPECT_EQ(Stored(), 100u);
  safe_point_ = 2;
  Collect(/*spare_bytes=*/4 * kLarge);
  EXPECT_EQ(Stored(), 100u) << "the live values of no file fit";
  Collect(/*spare_bytes=*/40 * kLarge);
  EXPECT_EQ(Stored(), 50u);
  for (uint64_t n = 1; n < 100; n += 2) EXPECT_EQ(*engine_->Get(Key(n)), Value(n));
}

TEST_F(BlobFiles, ReturnTheSpaceOfADeletedRangeWithoutRewritingTheRest) {
  Fill(40);
  auto files = Files();
  std::string blocks = SpacePrefix(kGroup, Space::kStaged);
  for (uint64_t n = 0; n < 100; ++n) Put(absl::StrCat(blocks, n), Value(n));
  ASSERT_TRUE(engine_->CompactAll().ok());
  auto batch = engine_->NewBatch();
  batch->DeleteRange(blocks, PrefixEnd(blocks));
  ASSERT_TRUE(engine_->Write(*batch).ok());
  Collect();
  EXPECT_EQ(Stored(), 40u);
  EXPECT_TRUE(std::ranges::includes(Files(), files));
}

TEST_F(BlobFiles, ReturnTheSpaceOfAStateThatASnapshotReplaces) {
  Put(VersionKey(GroupId(1), "older", Timestamp(1)), Value(0));
  ASSERT_TRUE(engine_->CompactAll().ok());
  Fill(40);
  ASSERT_TRUE(engine_->db()->CompactRange({}, nullptr, nullptr).ok());
  auto [begin, end] = GroupBounds(kGroup);
  auto staging = *engine_->NewStaging(begin, end);
  ASSERT_TRUE(staging->Put(Key(5), Value(9)).ok());
  ASSERT_TRUE(engine_->Ingest(std::move(staging)).ok());
  Collect();
  EXPECT_LE(Stored(), 2u);
  EXPECT_EQ(*engine_->Get(Key(5)), Value(9));
  EXPECT_FALSE(Has(Key(6)));
}

}  // namespace
}  // namespace kvd::storage
