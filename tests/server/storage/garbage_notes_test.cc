// Which sorted files a compaction would make smaller.
#include "gtest/gtest.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/scratch_directory.h"

namespace kvd::storage {
namespace {

TEST(GarbageNotes, AFileHoldsGarbageOnceTheSafePointReachesANewerVersion) {
  ScratchDirectory directory;
  Timestamp safe_point(5);
  RocksEngineOptions options;
  options.safe_point = [&](const Engine&, GroupId) { return safe_point; };
  auto engine = RocksEngine::Open(directory.path() + "/data", options);
  ASSERT_TRUE(engine.ok()) << engine.status();
  auto put = [&](const char* key, uint64_t at, VersionKind kind) {
    Version version;
    version.kind = kind;
    auto batch = (*engine)->NewBatch();
    batch->Put(VersionKey(GroupId(2), key, Timestamp(at)), Encode(version));
    ASSERT_TRUE((*engine)->Write(*batch).ok());
  };
  auto holds = [&](const char* from, const char* to) {
    return (*engine)->HoldsGarbage(VersionsPrefix(GroupId(2), from),
                                   VersionsPrefix(GroupId(2), to));
  };
  put("a", 1, VersionKind::kValue);
  put("b", 2, VersionKind::kTombstone);
  ASSERT_TRUE((*engine)->Flush().ok());
  EXPECT_FALSE(holds("a", "z"));
  put("m", 3, VersionKind::kValue);
  put("m", 7, VersionKind::kTombstone);
  ASSERT_TRUE((*engine)->Flush().ok());
  EXPECT_FALSE(holds("a", "z"));
  safe_point = Timestamp(7);
  EXPECT_TRUE(holds("a", "z"));
  EXPECT_FALSE(holds("a", "c"));
  ASSERT_TRUE((*engine)->CompactAll().ok());
  EXPECT_FALSE(holds("a", "z"));
}

}  // namespace
}  // namespace kvd::storage
