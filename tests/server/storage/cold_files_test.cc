// A loop that reads the engine on RocksDB in attempts gets every row, whatever is written or
// compacted meanwhile, or DATA_LOSS where the disk can't be read.
#include "tests/server/storage/cold_files.h"

#include "proto/foundation/encoding/crc32c.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {
namespace {

TEST_F(ColdFiles, GiveEveryRow) {
  for (int i = 0; i < 1'000; ++i) ASSERT_NO_FATAL_FAILURE(ReadSomething());
  EXPECT_GT(attempts_, 2'000);
  EXPECT_EQ(engine_->loop_reads(), 0u);
}

TEST_F(ColdFiles, GiveEveryRowWhileFilesAreReplaced) {
  int changes = 0;
  meanwhile_ = [&] {
    if (changes == 6 || !random_.Chance(0.01)) return;
    ++changes;
    WriteMany();
    ASSERT_TRUE(changes % 3 == 0 ? engine_->CompactAll().ok() : engine_->Flush().ok());
  };
  for (int i = 0; i < 300; ++i) ASSERT_NO_FATAL_FAILURE(ReadSomething());
  EXPECT_GT(changes, 3);
  EXPECT_EQ(engine_->loop_reads(), 0u);
}

TEST_F(ColdFiles, GiveEveryRowOfBlobFiles) {
  ASSERT_TRUE(engine_->EnableBlobFiles().ok());
  for (uint64_t i = 0; i < kKeys; i += 5) {
    std::string value(kBlobBytesMin, static_cast<char>(i));
    Version version{.crc32c = ValueChecksum(KeyOf(i), value), .value = value};
    clock_ = clock_ + 100;
    for (Engine* engine : std::initializer_list<Engine*>{engine_.get(), &memory_}) {
      auto batch = engine->NewBatch();
      batch->Put(VersionKey(kGroup, KeyOf(i), clock_), Encode(version));
      ASSERT_TRUE(engine->Write(*batch).ok());
    }
  }
  ASSERT_TRUE(engine_->Flush().ok());
  ASSERT_GT(engine_->Property("rocksdb.num-blob-files"), 1u);
  for (int i = 0; i < 300; ++i) ASSERT_NO_FATAL_FAILURE(ReadSomething());
  EXPECT_EQ(engine_->loop_reads(), 0u);
}

TEST_F(ColdFiles, AreDataLossWhereTheDiskFails) {
  fails_every_ = 7;
  for (int i = 0; i < 300; ++i) ASSERT_NO_FATAL_FAILURE(ReadSomething());
  EXPECT_GT(errors_, 30);
  fails_every_ = 0;
  for (int i = 0; i < 300; ++i) ASSERT_NO_FATAL_FAILURE(ReadSomething());
}

}  // namespace
}  // namespace kvd::storage
