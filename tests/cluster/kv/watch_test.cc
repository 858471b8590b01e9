// Watches on real stores, from the client and from kvctl. What they promise has the names that etcd
// gives it: ordered, unique, atomic, reliable, resumable, bookmarkable.
#include <atomic>
#include <fstream>
#include <map>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/spread_keys.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;

// What a watch of some keys has told, and whether it kept its promises.
class Told {
 public:
  void Take(const Changes& next) {
    for (const Change& change : next.changes) {
      auto place = std::pair(change.version, change.key);
      EXPECT_LT(last_, place) << "out of order, or twice";
      EXPECT_GT(change.version, resolved_) << "below what was told of already";
      last_ = place;
      ++keys_at_[change.version];
      values_[change.key] = change.value;
    }
    EXPECT_GE(next.resolved, resolved_);
    resolved_ = next.resolved;
    // Atomic: with the last change of an instant all others have come.
    for (const auto& [at, keys] : keys_at_) EXPECT_EQ(keys % 2, 0) << "half of a write";
  }
  const std::map<std::string, std::string>& values() const { return values_; }
  size_t writes() const { return keys_at_.size(); }
  uint64_t resolved() const { return resolved_; }

 private:
  std::pair<uint64_t, std::string> last_;
  uint64_t resolved_ = 0;
  std::map<uint64_t, int> keys_at_;
  std::map<std::string, std::string> values_;
};

TEST(Watch, TellsEverythingOnceWhileStoresAreKilledAndShardsMove) {
  MiniCluster cluster(3, kThreeGroups);
  SpreadKeys(&cluster);
  auto client = cluster.Connect(seconds(30));
  auto watcher = client->Watch({.start = "key", .end = "kez"});
  auto begun = watcher->Next();
  ASSERT_TRUE(begun.ok()) << begun.status();
  EXPECT_NE(begun->resolved, 0u);

  // Pairs of keys, often of two groups, always written together.
  std::atomic<bool> over = false;
  int written = 0;
  std::thread writer([&] {
    for (; !over; ++written) {
      std::string value = std::to_string(written);
      int i = written * 37 % 500;
      auto done = client->Batch(
          {Operation::Put(SpreadKey(i), value), Operation::Put(SpreadKey(999 - i), value)});
      EXPECT_TRUE(done.ok()) << done.status();
    }
  });
  std::thread trouble([&] {
    for (int store = 1; store <= 3; ++store) {
      cluster.Kill(store);
      EXPECT_TRUE(cluster.Start(store));
      for (int i = 0; i < 1'000; i += 250)
        (void)cluster.Kvctl(
            {"shard", "move", SpreadKey(i), std::to_string(2 + (i / 250 + store) % 3)});
    }
    over = true;
  });
  Told told;
  std::string resume;
  // Now and then another watcher goes on.
  for (int round = 0; !over; ++round) {
    auto next = watcher->Next(milliseconds(500));
    ASSERT_TRUE(next.ok()) << next.status();
    told.Take(*next);
    resume = next->resume;
    if (round % 200 == 199)
      watcher = client->Watch({.start = "key", .end = "kez", .resume = resume});
  }
  writer.join();
  trouble.join();
  auto last = client->Put(SpreadKey(0), "last");
  ASSERT_TRUE(last.ok() && client->Put(SpreadKey(999), "last").ok());
  while (told.resolved() < last->version) {
    auto next = watcher->Next(seconds(20));
    ASSERT_TRUE(next.ok()) << next.status();
    ASSERT_FALSE(next->changes.empty()) << "nothing for 20 s";
    std::erase_if(next->changes, [](const Change& change) { return change.value == "last"; });
    told.Take(*next);
  }
  EXPECT_EQ(told.writes(), static_cast<size_t>(written));
  auto scanner = client->Scan({.start = "key", .end = "kez"});
  while (scanner->Next()) {
    if (scanner->value().bytes != "last") {
      EXPECT_EQ(told.values().at(scanner->key()), scanner->value().bytes) << scanner->key();
    }
  }
  EXPECT_TRUE(scanner->status().ok()) << scanner->status();
}

class WatchOneStore : public testing::Test {
 protected:
  WatchOneStore() : cluster_(1), client_(cluster_.Connect()) {}

  // What the next answers with changes have, as text.
  static std::vector<std::string> Next(Watcher* watcher, size_t changes) {
    std::vector<std::string> out;
    while (out.size() < changes) {
      auto next = watcher->Next(seconds(10));
      EXPECT_TRUE(next.ok()) << next.status();
      if (!next.ok()) break;
      for (const Change& change : next->changes) {
        out.push_back(absl::StrCat(change.key, change.deleted ? " deleted" : "=" + change.value,
                                   change.previous ? " was " + *change.previous : ""));
      }
    }
    return out;
  }

  // Writes until the watch reports a change, so that a missed change is no endless wait.
  std::string FirstChange(Watcher* watcher) {
    std::string first;
    MiniCluster::Await([&] {
      auto next = watcher->Next(milliseconds(50));
      if (next.ok() && !next->changes.empty())
        first = next->changes[0].key + "=" + next->changes[0].value;
      return !first.empty() || !client_->Put("later", "x").ok();
    });
    return first;
  }

  MiniCluster cluster_;
  std::unique_ptr<Client> client_;
};

TEST_F(WatchOneStore, TellsWhatIsAskedFor) {
  uint64_t first = client_->Put("a", "1")->version;
  ASSERT_TRUE(client_->Put("b", "x").ok());
  ASSERT_TRUE(client_->Put("a", "2").ok());
  ASSERT_TRUE(client_->Delete("a").ok());
  auto all = client_->Watch({.after = first - 1, .previous = true});
  EXPECT_THAT(Next(all.get(), 4), ElementsAre("a=1", "b=x", "a=2 was 1", "a deleted was 2"));
  auto puts = client_->Watch(
      {.after = first - 1, .only = WatchOptions::Only::kPuts, .value_matches = "^[0-9]$"});
  EXPECT_THAT(Next(puts.get(), 2), ElementsAre("a=1", "a=2"));
  auto deletes = client_->Watch({.after = first - 1, .only = WatchOptions::Only::kDeletes});
  EXPECT_THAT(Next(deletes.get(), 1), ElementsAre("a deleted"));
  auto keys = client_->Watch({.start = "b", .end = "c", .after = first - 1, .keys_only = true});
  EXPECT_THAT(Next(keys.get(), 1), ElementsAre("b="));

  WriteOptions brief;
  brief.ttl = milliseconds(200);
  ASSERT_TRUE(client_->Put("brief", "x", brief).ok());
  EXPECT_THAT(Next(deletes.get(), 1), ElementsAre("brief deleted"));

  auto stranger = Client::Connect({.addresses = {cluster_.Address(1)}, .cluster_id = 1});
  EXPECT_EQ((*stranger)->Watch({})->Next(seconds(20)).status().code(),
            absl::StatusCode::kFailedPrecondition);
  auto bad = client_->Watch({.value_matches = "("});
  EXPECT_EQ(bad->Next().status().code(), absl::StatusCode::kInvalidArgument);
}

TEST_F(WatchOneStore, CoversTheWritesThatFollowTheCall) {
  for (int i = 0; i < 20; ++i) {
    std::string value = std::to_string(i);
    ASSERT_TRUE(client_->Put("a", "before").ok());
    auto watcher = client_->Watch({.start = "a"});
    ASSERT_TRUE(client_->Put("a", value).ok());
    ASSERT_EQ(FirstChange(watcher.get()), "a=" + value);
  }
}

TEST_F(WatchOneStore, CoversTheWritesThatFollowACallWithoutAStore) {
  auto impatient = cluster_.Connect(milliseconds(200));
  cluster_.Kill(1);
  auto watcher = impatient->Watch({.start = "a"});
  WriteOptions patient;
  patient.deadline = seconds(60);
  std::thread writer([&] { EXPECT_TRUE(impatient->Put("a", "1", patient).ok()); });
  EXPECT_TRUE(cluster_.Start(1));
  writer.join();
  EXPECT_EQ(FirstChange(watcher.get()), "a=1");
}

TEST_F(WatchOneStore, HasATokenBeforeAnyStoreResponds) {
  uint64_t first = client_->Put("a", "1")->version;
  ASSERT_TRUE(client_->Put("a", "2").ok());
  cluster_.Kill(1);
  auto after = client_->Watch({.after = first})->Next(milliseconds(0));
  ASSERT_TRUE(after.ok()) << after.status();
  ASSERT_NE(after->resume, "");
  auto resumed = client_->Watch({.resume = after->resume});
  EXPECT_EQ(resumed->Next(milliseconds(0))->resume, after->resume);
  ASSERT_TRUE(cluster_.Start(1));
  EXPECT_THAT(Next(resumed.get(), 1), ElementsAre("a=2"));
}

TEST_F(WatchOneStore, CallsBackUntilItIsDestroyed) {
  std::atomic<int> seen = 0;
  std::unique_ptr<Watcher> watcher;
  std::atomic<bool> begun = false;
  watcher = client_->Watch({.start = "a"}, [&](absl::StatusOr<Changes> next) {
    ASSERT_TRUE(next.ok()) << next.status();
    begun = true;
    seen += static_cast<int>(next->changes.size());
  });
  ASSERT_TRUE(MiniCluster::Await([&] { return begun.load(); }));
  EXPECT_EQ(watcher->Next().status().code(), absl::StatusCode::kFailedPrecondition);
  ASSERT_TRUE(client_->Put("a", "1").ok());
  EXPECT_TRUE(MiniCluster::Await([&] { return seen == 1; }));
  watcher = nullptr;
  ASSERT_TRUE(client_->Put("a", "2").ok());
  EXPECT_EQ(seen, 1);
}

TEST_F(WatchOneStore, IsPrintedByKvctl) {
  std::string after = std::to_string(client_->Put("t/a", "1")->version - 1);
  ASSERT_TRUE(client_->Put("t/b", "two\nlines").ok());
  ASSERT_TRUE(client_->Delete("t/a").ok());
  auto text = cluster_.Kvctl({"watch", "t/", "--after", after, "--limit", "3"});
  EXPECT_EQ(text.output, "put\tt/a\t1\nput\tt/b\ttwo\\nlines\ndelete\tt/a\n");
  auto json = cluster_.Kvctl({"-o", "json", "watch", "t/", "--after", after, "--limit", "1"});
  EXPECT_THAT(json.output, HasSubstr(R"({"key": "t/a", "deleted": false, "value": "1")"));
  EXPECT_NE(cluster_.Kvctl({"watch", "t/", "--start", "x"}).exit_code, 0);
}

// After an end of the program at whichever moment each change is in the files once.
TEST_F(WatchOneStore, IsWrittenToFilesByKvctl) {
  ScratchDirectory directory;
  std::string to = directory.path() + "/changes";
  std::string after = std::to_string(client_->Put("f/0", "0")->version - 1);
  auto follow = [&](int limit) {
    return cluster_.Kvctl(
        {"changes", "f/", "--to", to, "--after", after, "--limit", std::to_string(limit)});
  };
  ASSERT_TRUE(client_->Put("f/1", "1").ok());
  EXPECT_EQ(follow(2).exit_code, 0);
  std::string file = to + "/changes-00000001.jsonl";
  std::string first = ReadAll(file);
  EXPECT_THAT(first, HasSubstr(R"({"key": "f/0", "deleted": false, "value": "0")"));
  // As if it had ended between the file and the checkpoint.
  std::ofstream(file, std::ios::app) << "half a li";
  ASSERT_TRUE(client_->Delete("f/0").ok());
  EXPECT_EQ(follow(1).exit_code, 0);
  std::string all = ReadAll(file);
  EXPECT_TRUE(all.starts_with(first)) << all;
  EXPECT_TRUE(all.substr(first.size()).starts_with(R"({"key": "f/0", "deleted": true)")) << all;
  auto other = cluster_.Kvctl({"changes", "g/", "--to", to});
  EXPECT_THAT(other.output, HasSubstr("has the changes of \"f/\", not of \"g/\""));
}

TEST_F(WatchOneStore, TransactionsAreReadFromStandardInput) {
  ASSERT_TRUE(client_->Put("stock", "2").ok());
  const std::string buy =
      "if stock > 0  # some are left\nincr stock -1\nappend sold \"a b,\"\nget stock\nelse\nget "
      "sold\n";
  EXPECT_EQ(cluster_.Kvctl({"txn"}, buy).output, "stock\t1\n");
  EXPECT_EQ(cluster_.Kvctl({"txn", buy}).output, "stock\t0\n");
  auto sold_out = cluster_.Kvctl({"txn"}, buy);
  EXPECT_EQ(sold_out.exit_code, 1);
  EXPECT_THAT(sold_out.output, HasSubstr("sold\ta b,a b,\n"));
  EXPECT_THAT(sold_out.output, HasSubstr("did not hold: stock > 0"));
  EXPECT_THAT(cluster_.Kvctl({"txn", "if a = 1\nputt a 2"}).output,
              HasSubstr("line 2: unknown statement: putt"));
}

TEST(WatchTooLate, IsToldThatItsHistoryIsGone) {
  MiniCluster cluster(1, {"--retention-s", "1"});
  auto client = cluster.Connect();
  uint64_t first = client->Put("a", "1")->version;
  // The latest changes are in memory, however old they are.
  std::string large(1 << 20, 'x');
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(client->Put("large", large).ok());
  auto is_told = [&] {
    EXPECT_TRUE(client->Put("a", "2").ok());
    auto watcher = client->Watch({.after = first - 1});
    absl::Status status = watcher->Next().status();
    if (status.ok()) return false;
    EXPECT_EQ(status.code(), absl::StatusCode::kOutOfRange);
    EXPECT_THAT(std::string(status.message()), HasSubstr("older than the retained history"));
    return true;
  };
  EXPECT_TRUE(MiniCluster::Await(is_told));
}

}  // namespace
}  // namespace kvd
