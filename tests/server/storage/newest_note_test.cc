// An iterator for recent changes skips old files, and no recent version.
#include <set>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/scratch_directory.h"

namespace kvd::storage {
namespace {

constexpr GroupId kGroup(2);

class NewestNote : public testing::Test {
 protected:
  void SetUp() override {
    RocksEngineOptions options;
    options.file_bytes = 4 << 10;
    auto opened = RocksEngine::Open(directory_.path() + "/data", options);
    ASSERT_TRUE(opened.ok()) << opened.status();
    engine_ = *std::move(opened);
  }

  void Put(const std::string& key, uint64_t at) {
    auto batch = engine_->NewBatch();
    batch->Put(VersionKey(kGroup, key, Timestamp(at)), Encode(Version()));
    ASSERT_TRUE(engine_->Write(*batch).ok());
  }

  // The timestamps of the versions that an iterator with the hint returns.
  std::multiset<uint64_t> Above(uint64_t timestamp) {
    IterateOptions options{.above = Timestamp(timestamp)};
    std::tie(options.lower, options.upper) = VersionBounds(kGroup, {});
    std::unique_ptr<View> view = engine_->Snapshot();
    auto it = view->NewIterator(options);
    std::multiset<uint64_t> found;
    for (it->Seek(options.lower); it->Valid(); it->Next())
      found.insert(TimestampOf(it->key()).value());
    EXPECT_TRUE(it->status().ok()) << it->status();
    return found;
  }

  ScratchDirectory directory_;
  std::unique_ptr<RocksEngine> engine_;
};

TEST_F(NewestNote, AFlushedFileIsReadOnlyIfItHasANewerVersion) {
  Put("a", 7);
  Put("z", 1);
  auto batch = engine_->NewBatch();
  auto [begin, end] = VersionBounds(kGroup, {"a range that is deleted", "b"});
  batch->DeleteRange(begin, end);
  ASSERT_TRUE(engine_->Write(*batch).ok());
  ASSERT_TRUE(engine_->Flush().ok());
  Put("m", 9);
  EXPECT_EQ(Above(0), std::multiset<uint64_t>({1, 7, 9}));
  EXPECT_EQ(Above(6), std::multiset<uint64_t>({1, 7, 9}));
  EXPECT_EQ(Above(7), std::multiset<uint64_t>({9}));
}

TEST_F(NewestNote, OfALevelTheFilesWithNewerVersionsAreReadOnce) {
  constexpr uint64_t kKeys = 20'000;
  auto is_recent = [](uint64_t n) { return n % 7'000 == 3'000; };
  for (uint64_t n = 0; n < kKeys; ++n)
    Put(absl::StrCat(kKeys + n), is_recent(n) ? kKeys + n : n + 1);
  ASSERT_TRUE(engine_->Flush().ok());
  // It overlaps the first file, so the compaction rewrites both.
  Put("3", 1);
  ASSERT_TRUE(engine_->Flush().ok());
  ASSERT_TRUE(engine_->CompactAll().ok());
  std::multiset<uint64_t> found = Above(kKeys);
  EXPECT_LT(found.size(), kKeys / 2);
  found.erase(found.begin(), found.upper_bound(kKeys));
  EXPECT_EQ(found, std::multiset<uint64_t>({23'000, 30'000, 37'000}));
}

}  // namespace
}  // namespace kvd::storage
