// The leader reads long history in pages, so that applying the entry visits little of it.
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/group/apply/range_changes.h"
#include "server/group/etcd/range_listing.h"
#include "tests/server/storage/counting_view.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::shard {
namespace {

class LongHistoryTest : public testing::Test {
 protected:
  static constexpr GroupId kGroupId{2};
  static std::string KeyOf(int n) {
    return etcd::StoredKey(kEtcdPrefix, absl::StrCat("k", 1'000'000 + n));
  }

  void Write(const std::string& key, bool live, storage::WriterId writer = {}) {
    storage::Version version{.kind = storage::VersionKind::kTombstone, .writer = writer};
    if (live) {
      version.kind = storage::VersionKind::kValue;
      version.value = "v";
      version.crc32c = ValueChecksum(key, version.value);
    }
    now_ = now_ + 10;
    auto batch = engine_.NewBatch();
    batch->Put(storage::VersionKey(kGroupId, key, now_), storage::Encode(version));
    ASSERT_TRUE(engine_.Write(*batch).ok());
  }
  etcd::KeyspaceReader Reader() { return {&view_, kGroupId, &keyspace_, nullptr, now_}; }
  // The first `limit` keys of the range, as an entry with these listings finds them.
  std::vector<std::string> Apply(const internal::v1::EtcdCommand& command, size_t limit) {
    std::vector<std::string> keys;
    auto changes = [this](const KeyRange& range, Timestamp since, ChangedKey changed) {
      return ScanChanges(engine_, kGroupId, range, since, {}, changed).status();
    };
    auto add = [&](const etcd::Row& row) {
      keys.emplace_back(row.key);
      return keys.size() < limit;
    };
    KeyRange range = etcd::StoredRange(kEtcdPrefix, "k", "l");
    EXPECT_TRUE(etcd::ScanListed(command, Reader(), changes, {range, 0, now_}, add).ok());
    return keys;
  }

  storage::MemoryEngine engine_;
  storage::CountingView view_{&engine_};
  etcd::Keyspace keyspace_;
  Timestamp now_;
};

TEST_F(LongHistoryTest, AListedEtcdRangeGivesTheSameKeysWithoutItsDeadOnes) {
  constexpr int kKeys = 165'000;
  for (int i = 0; i < kKeys; ++i) Write(KeyOf(i), i % 1000 == 7);
  internal::v1::EtcdCommand command;
  auto* range = command.mutable_operation()->mutable_request_txn()->add_compare();
  range->set_key("k");
  range->set_range_end("l");
  etcd::RangeLister lister(command, 1 << 20);
  // Keys are created and deleted before and behind the page being listed.
  for (int page = 0; !lister.done(); ++page) {
    ASSERT_TRUE(lister.ReadPage(Reader()).ok());
    EXPECT_LT(view_.TakeSteps(), 17'000u);
    for (int first : {0, 80'000, 150'000}) {
      Write(KeyOf(first + 1000 * page + 7), false);
      Write(KeyOf(first + 1000 * page + 500), true);
    }
  }
  internal::v1::EtcdCommand listed;
  ASSERT_TRUE(listed.ParseFromString(command.SerializeAsString() + lister.Serialize()));
  for (size_t limit : {size_t{1}, size_t{20}, size_t{kKeys}}) {
    std::vector<std::string> keys = Apply(listed, limit);
    EXPECT_LT(view_.TakeSteps(), 2'000u);
    EXPECT_EQ(keys, Apply(command, limit));
    if (limit != kKeys) view_.TakeSteps();
  }
  EXPECT_GT(view_.TakeSteps(), uint64_t{kKeys});
}

TEST_F(LongHistoryTest, AnEtcdRangeOfLiveKeysNeedsNoListing) {
  for (int i = 0; i < 40'000; ++i) Write(KeyOf(i), i % 2 == 0);
  internal::v1::EtcdCommand command;
  etcdserverpb::RequestOp& operation = *command.mutable_operation();
  operation.mutable_request_delete_range()->set_key("k");
  operation.mutable_request_delete_range()->set_range_end("l");
  etcd::RangeLister lister(command, 1 << 20);
  while (!lister.done()) ASSERT_TRUE(lister.ReadPage(Reader()).ok());
  EXPECT_EQ(lister.Serialize(), "");
}

TEST_F(LongHistoryTest, AnEarlierAttemptIsFoundInPagesAndThenAtOnce) {
  const storage::WriterId writer{ClientId(5), Sequence(1)};
  Write("hot", true);
  Write("hot", true, writer);
  const Timestamp attempt = now_;
  for (int i = 0; i < 1000; ++i) Write("hot", true);
  storage::MvccReader reader(&view_, kGroupId);
  storage::MvccReader::WriterPage page{.resume = now_};
  while (page.resume) {
    page = *reader.SearchWriter("hot", Timestamp(1), page.resume, writer, 10'000);
    EXPECT_LT(view_.TakeSteps(), 50u);
  }
  ASSERT_EQ(page.found, attempt);
  auto found = reader.FindWriter("hot", Timestamp(attempt.value() - 1), writer);
  ASSERT_TRUE(found.ok() && found->has_value());
  EXPECT_EQ((*found)->timestamp, attempt);
  EXPECT_LT(view_.TakeSteps(), 5u);
  EXPECT_FALSE(reader.FindWriter("hot", attempt, writer)->has_value());
}

}  // namespace
}  // namespace kvd::shard
