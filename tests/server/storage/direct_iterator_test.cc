// DirectIterator gives the rows that RocksDB's iterator gives, or hands over to it.
#include "server/storage/rocks/direct_iterator.h"

#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/encryption/file_cipher.h"
#include "proto/foundation/runtime/random.h"
#include "proto/foundation/tls/openssl_lifetime.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/scratch_directory.h"

namespace kvd::storage {
namespace {

constexpr GroupId kGroup(2);
constexpr uint64_t kKeys = 20'000;

std::string Key(uint64_t n) {
  return VersionKey(kGroup, absl::StrCat("key", absl::Dec(n / 2, absl::kZeroPad6)),
                    Timestamp(2 - n % 2));
}

bool IsDirect(const Iterator& it) {
  const auto* direct = dynamic_cast<const DirectIterator*>(&it);
  return direct != nullptr && direct->direct();
}

class DirectIteratorTest : public testing::Test {
 protected:
  void SetUp() override { Open(); }
  void Open() {
    engine_.reset();
    auto opened = RocksEngine::Open(path(), {.file_bytes = 256 << 10});
    ASSERT_TRUE(opened.ok()) << opened.status();
    engine_ = *std::move(opened);
  }
  std::string path() const { return directory_.path() + "/data"; }

  // Some blocks of these compress and some don't; a few values are larger than a block.
  std::string Value(uint64_t n) {
    std::string value(random_.Below(500) == 0 ? 20'000 : random_.Below(120), 'v');
    for (char& c : value) c = n / 1'000 % 2 == 0 ? c : static_cast<char>(random_.Next());
    return value;
  }
  void Change(const std::function<void(WriteBatch&)>& fill, bool flush) {
    auto batch = engine_->NewBatch();
    fill(*batch);
    ASSERT_TRUE(engine_->Write(*batch).ok());
    ASSERT_TRUE(!flush || engine_->Flush().ok());
  }
  void PutAll() {
    auto fill = [this](WriteBatch& batch) {
      for (uint64_t n = 0; n < kKeys; ++n) batch.Put(Key(n), Value(n));
    };
    Change(fill, /*flush=*/true);
  }

  static std::unique_ptr<Iterator> Iterate(const View& view, uint64_t from, uint64_t to,
                                           bool bulk) {
    return view.NewIterator(
        {.lower = Key(from), .upper = Key(to), .fill_cache = false, .bulk = bulk});
  }
  // Steps and seeks with both iterators. Gives whether the bulk one was direct to the end.
  bool Compare(const View& view, uint64_t from = 0, uint64_t to = kKeys) {
    auto bulk = Iterate(view, from, to, true), plain = Iterate(view, from, to, false);
    for (bulk->Seek(""), plain->Seek(""); bulk->Valid() && plain->Valid();) {
      if (bulk->key() != plain->key() || bulk->value() != plain->value()) break;
      std::string target(plain->key());
      uint64_t move = random_.Below(10'000);
      if (move == 0) target = Key(random_.Below(kKeys + 10));
      if (move % 2 == 1) target = PrefixEnd(target.substr(0, target.size() - 10 - move / 2 % 2));
      for (Iterator* it : {bulk.get(), plain.get()}) move < 100 ? it->Seek(target) : it->Next();
    }
    EXPECT_FALSE(bulk->Valid() || plain->Valid()) << "the rows differ";
    EXPECT_TRUE(bulk->status().ok() && plain->status().ok());
    return IsDirect(*bulk);
  }

  ScratchDirectory directory_;
  std::unique_ptr<RocksEngine> engine_;
  Random random_{1};
};

TEST_F(DirectIteratorTest, MergesFilesAndMemtablesAsOfEachSnapshot) {
  PutAll();
  std::vector<std::unique_ptr<View>> views;
  int direct = 0;
  for (int round = 0; round < 24; ++round) {
    bool flush = round % 3 != 0;
    auto fill = [&](WriteBatch& batch) {
      for (int i = 0; i < 1'000; ++i) {
        uint64_t n = random_.Below(kKeys);
        flush&& i % 3 == 0 ? batch.Delete(Key(n)) : batch.Put(Key(n), Value(n));
      }
    };
    Change(fill, flush);
    ASSERT_TRUE(round != 12 || engine_->CompactAll().ok());
    views.push_back(engine_->Snapshot());
    direct += Compare(*views.back(), random_.Below(3'000), kKeys - random_.Below(3'000));
    direct += Compare(*views[random_.Below(views.size())]);
  }
  // It hands over if a compaction ends while it opens.
  EXPECT_GT(direct, 40);
}

TEST_F(DirectIteratorTest, IsNotUsedUntilDeletesOfVersionsAreFlushed) {
  PutAll();
  Change([](WriteBatch& batch) { batch.Delete(MetaKey(kGroup, "a")); }, /*flush=*/false);
  EXPECT_TRUE(Compare(*engine_->Snapshot()));
  Change([](WriteBatch& batch) { batch.Delete(Key(7)); }, /*flush=*/false);
  EXPECT_FALSE(Compare(*engine_->Snapshot()));
  ASSERT_TRUE(engine_->Flush().ok());
  EXPECT_TRUE(Compare(*engine_->Snapshot()));
  auto bounds = GroupBounds(kGroup);
  Change([&bounds](WriteBatch& batch) { batch.DeleteRange(bounds.first, bounds.second); },
         /*flush=*/false);
  EXPECT_FALSE(Compare(*engine_->Snapshot()));
}

TEST_F(DirectIteratorTest, IsUsedBesideUnflushedDeletes) {
  PutAll();
  Change([](WriteBatch& batch) { batch.DeleteRange(Key(10'000), Key(10'100)); }, /*flush=*/false);
  EXPECT_TRUE(Compare(*engine_->Snapshot(), 0, 10'000));
  EXPECT_FALSE(Compare(*engine_->Snapshot(), 0, 10'001));
  EXPECT_FALSE(Compare(*engine_->Snapshot(), 10'099, kKeys));
  EXPECT_TRUE(Compare(*engine_->Snapshot(), 10'101, kKeys));
  // More writes than are tracked one by one.
  for (int i = 0; i < 300; ++i)
    Change([](WriteBatch& batch) { batch.Delete(Key(10'050)); }, /*flush=*/false);
  Change([](WriteBatch& batch) { batch.Delete(Key(kKeys - 1)); }, /*flush=*/false);
  EXPECT_TRUE(Compare(*engine_->Snapshot(), 0, 10'000));
  EXPECT_FALSE(Compare(*engine_->Snapshot(), 10'101, kKeys));
}

TEST_F(DirectIteratorTest, HandsOverWhereARangeTombstoneOverlaps) {
  PutAll();
  Change([](WriteBatch& batch) { batch.DeleteRange(Key(10'000), Key(10'100)); }, /*flush=*/true);
  EXPECT_FALSE(Compare(*engine_->Snapshot(), 0, 10'001));
  EXPECT_FALSE(Compare(*engine_->Snapshot(), 10'099, kKeys));
  EXPECT_TRUE(Compare(*engine_->Snapshot(), 0, 10'000));
  EXPECT_TRUE(Compare(*engine_->Snapshot(), 10'100, kKeys));
}

TEST_F(DirectIteratorTest, ReadsAStateThatWasIngested) {
  PutAll();
  auto bounds = GroupBounds(kGroup);
  auto staging = engine_->NewStaging(bounds.first, bounds.second);
  ASSERT_TRUE(staging.ok());
  for (uint64_t n = 0; n < kKeys; n += 2) ASSERT_TRUE((*staging)->Put(Key(n), Value(n)).ok());
  ASSERT_TRUE(engine_->Ingest(*std::move(staging)).ok());
  EXPECT_TRUE(Compare(*engine_->Snapshot()));
  ASSERT_TRUE(engine_->CompactAll().ok());
  EXPECT_TRUE(Compare(*engine_->Snapshot()));
}

TEST_F(DirectIteratorTest, AnIngestedTombstoneHidesTheRowsBelowIt) {
  auto staging = engine_->NewStaging(Key(5'000), Key(6'000));
  ASSERT_TRUE(staging.ok());
  ASSERT_TRUE((*staging)->Put(Key(5'500), "ingested").ok());
  // A finished staging is ingested without clearing its range.
  ASSERT_TRUE((*staging)->Finish().ok());
  PutAll();
  ASSERT_TRUE(engine_->Ingest(*std::move(staging)).ok());
  auto view = engine_->Snapshot();
  auto it = Iterate(*view, 0, kKeys, /*bulk=*/true);
  it->Seek(Key(5'000));
  ASSERT_TRUE(it->Valid());
  EXPECT_EQ(it->value(), "ingested");
}

TEST_F(DirectIteratorTest, RowsAroundRangeTombstonesAreThoseOfRocksDb) {
  PutAll();
  std::vector<std::unique_ptr<View>> views;
  int direct = 0;
  for (int round = 0; round < 30; ++round) {
    const uint64_t from = random_.Below(kKeys - 3'000), to = from + random_.Between(1, 3'000);
    const bool refills = round % 4 != 3;
    auto replace = [&](WriteBatch& batch) {
      batch.DeleteRange(Key(from), Key(to));
      for (uint64_t n = from; n < to; n += refills ? 1 : 3) batch.Put(Key(n), Value(n));
    };
    Change(replace, /*flush=*/true);
    if (round % 10 == 9) {
      views.clear();
      ASSERT_TRUE(engine_->CompactAll().ok());
    }
    views.push_back(engine_->Snapshot());
    direct += Compare(*views.back());
    Compare(*views[random_.Below(views.size())]);
  }
  EXPECT_GT(direct, 0);
}

TEST_F(DirectIteratorTest, SkipsTheFilesWithoutNewerVersions) {
  PutAll();
  ASSERT_TRUE(engine_->CompactAll().ok());
  const std::string flushed = VersionKey(kGroup, "key000100", Timestamp(3));
  const std::string unflushed = VersionKey(kGroup, "key009000", Timestamp(4));
  Change([&](WriteBatch& batch) { batch.Put(flushed, "v"); }, /*flush=*/true);
  Change([&](WriteBatch& batch) { batch.Put(unflushed, "v"); }, /*flush=*/false);
  auto view = engine_->Snapshot();
  auto it = view->NewIterator(
      {.lower = Key(0), .upper = Key(kKeys), .bulk = true, .above = Timestamp(2)});
  std::vector<std::string> keys;
  for (it->Seek(""); it->Valid(); it->Next()) keys.emplace_back(it->key());
  EXPECT_TRUE(IsDirect(*it));
  EXPECT_LT(keys.size(), kKeys / 2);
  std::erase_if(keys, [](const std::string& key) { return TimestampOf(key) <= Timestamp(2); });
  EXPECT_EQ(keys, (std::vector{flushed, unflushed}));
}

TEST_F(DirectIteratorTest, ReadsAnyPartOfAFileWithManyIndexPartitions) {
  auto fill = [](WriteBatch& batch) {
    for (uint64_t n = 0; n < kKeys; ++n) batch.Put(Key(n), std::string(1'000, 'v'));
  };
  Change(fill, /*flush=*/true);
  rocksdb::TablePropertiesCollection files;
  ASSERT_TRUE(engine_->db()->GetPropertiesOfAllTables(&files).ok());
  EXPECT_GT(files.begin()->second->index_partitions, 10U);
  for (int round = 0; round < 20; ++round) {
    uint64_t from = random_.Below(kKeys / 2);
    EXPECT_TRUE(Compare(*engine_->Snapshot(), from, from + random_.Between(kKeys / 4, kKeys)));
  }
}

TEST_F(DirectIteratorTest, HandsOverASmallRange) {
  PutAll();
  EXPECT_FALSE(Compare(*engine_->Snapshot(), 100, 200));
}

// Wherever a bit is flipped: all rows, or the first ones and DATA_LOSS.
TEST_F(DirectIteratorTest, DamageIsReportedByRocksDb) {
  PutAll();
  std::string file;
  for (const auto& entry : std::filesystem::directory_iterator(path())) {
    if (entry.path().extension() == ".sst") file = entry.path();
  }
  auto flip = [&file](uint64_t at) {
    std::fstream io(file, std::ios::binary | std::ios::in | std::ios::out);
    char byte = static_cast<char>(io.seekg(static_cast<std::streamoff>(at)).get() ^ 0x10);
    io.seekp(static_cast<std::streamoff>(at)).put(byte);
  };
  uint64_t size = std::filesystem::file_size(file);
  int lost = 0;
  for (int round = 0; round < 60; ++round) {
    uint64_t at = size - 1 - random_.Below(round % 3 == 0 ? size : round % 3 == 1 ? 20'000 : 200);
    flip(at);
    auto view = engine_->Snapshot();
    auto it = Iterate(*view, 0, kKeys, /*bulk=*/true);
    uint64_t rows = 0;
    for (it->Seek(""); it->Valid(); it->Next()) ASSERT_EQ(it->key(), Key(rows++));
    EXPECT_TRUE(it->status().ok() ? rows == kKeys : absl::IsDataLoss(it->status())) << at;
    lost += it->status().ok() ? 0 : 1;
    flip(at);
  }
  EXPECT_GT(lost, 10);
}

TEST_F(DirectIteratorTest, ReadsEncryptedFiles) {
  engine_.reset();
  std::filesystem::remove_all(path());
  // As in kvd: RocksDB's threads use OpenSSL, and outlive its exit handler.
  tls::DisableOpenSslCleanup();
  UseDataKeys({Key256{1, 2, 3}});
  Open();
  PutAll();
  EXPECT_TRUE(Compare(*engine_->Snapshot()));
  engine_.reset();
  UseDataKeys({});
}

// For the address sanitizer.
TEST(TableBlockTest, ArbitraryBytesAreReadWithinTheirBounds) {
  Random random(2);
  for (int round = 0; round < 20'000; ++round) {
    std::string block(random.Below(40), '\0');
    for (char& c : block) c = static_cast<char>(random.Below(2) == 0 ? 0 : random.Below(12));
    BlockEntries entries;
    for (entries.Open(block); entries.Next();) EXPECT_LE(entries.key().size(), block.size());
    BlockIndex index;
    if (!index.Open(block, round % 2 == 0)) continue;
    EXPECT_LE(index.Find("k").value_or(0), index.size());
  }
}

}  // namespace
}  // namespace kvd::storage
