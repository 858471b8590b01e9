// Entries before the start of a log that stay readable for lagging replicas.
#include <rocksdb/db.h>

#include "tests/raft/log_store_fixture.h"

namespace kvd::raft {
namespace {

class RetainedLogTest : public LogStoreTest, public LogReader {
 protected:
  // Entries 1 to 30, ten in each term.
  RetainedLogTest() {
    Create();
    for (uint64_t i = 1; i <= 30; ++i) Append({Make(i, (i + 9) / 10)});
    Reopen();
  }

  Log Loaded() const {
    Log log(this, logs_[0].start.index, logs_[0].start.term, logs_[0].entries);
    log.Retain(logs_[0].retained);
    return log;
  }
  void Truncate(uint64_t retained_start, uint64_t start) {
    LogWrite write;
    write.group = kGroup;
    write.truncate = {Index(start), terms_[Index(start)], logs_[0].start.configuration};
    write.retained = Loaded().Describe(Index(retained_start), Index(start));
    Write(std::move(write));
    ASSERT_TRUE(store_->db()->CompactRange({}, nullptr, nullptr).ok());
    store_->DropCutFiles();
    Reopen();
  }
  std::optional<std::vector<EntryPtr>> Read(Index from, Index end, size_t bytes) const override {
    return store_->Read(kGroup, from, end, bytes);
  }
  size_t Readable(uint64_t from) const {
    return Loaded().Read(Index(from), Index(31), 1 << 20)->size();
  }
};

TEST_F(RetainedLogTest, IsReadableButNotLoaded) {
  Truncate(5, 15);
  Truncate(5, 25);
  EXPECT_EQ(logs_[0].entries.size(), 5U);
  EXPECT_EQ(Readable(6), 20U);
  EXPECT_EQ(Loaded().RetainedTermAt(Index(4)), std::nullopt);
  for (Index i(5); i <= Index(30); ++i) EXPECT_EQ(Loaded().RetainedTermAt(i), terms_[i]);
  EXPECT_EQ(Loaded().FindConflict(Index(28), Term(1)), Index(10));
}

TEST_F(RetainedLogTest, IsDeletedWhenReleased) {
  Truncate(0, 25);
  Truncate(12, 25);
  EXPECT_TRUE(Read(Index(12), Index(31), 100)->empty());
  EXPECT_EQ(Readable(13), 13U);
  Truncate(25, 25);
  EXPECT_EQ(Loaded().retained_start(), Index(25));
  EXPECT_TRUE(Read(Index(25), Index(31), 100)->empty());
}

TEST_F(RetainedLogTest, ACorruptOrOverwrittenEntryIsNeitherReadAtTheStartNorSent) {
  Truncate(5, 25);
  std::string stale = EntryKey(kGroup, Index(12));
  ASSERT_TRUE(store_->db()->Put({}, stale, EncodeEntry(stale, *Make(12, 1), Term(1))).ok());
  ASSERT_TRUE(store_->db()->Put({}, EntryKey(kGroup, Index(20)), "corrupt").ok());
  Reopen();
  EXPECT_EQ(store_->opening_report(), "");
  EXPECT_EQ(Readable(6), 6U);
  EXPECT_EQ(Readable(13), 7U);
}

TEST_F(RetainedLogTest, TheDescriptionOfAnotherLogIsIgnored) {
  Entry entry = EncodeRetained(Loaded().Describe(Index(5), Index(25)), {Index(25), Term(3)});
  EXPECT_EQ(DecodeRetained(entry, {Index(25), Term(3)}).terms.size(), 3U);
  EXPECT_TRUE(DecodeRetained(entry, {Index(26), Term(3)}).terms.empty());
  EXPECT_TRUE(DecodeRetained(entry, {Index(25), Term(4)}).terms.empty());
  while (!entry.data.empty()) {
    entry.data.pop_back();
    EXPECT_TRUE(DecodeRetained(entry, {Index(25), Term(3)}).terms.empty());
  }
}

}  // namespace
}  // namespace kvd::raft
