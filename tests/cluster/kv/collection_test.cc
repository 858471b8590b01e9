// Collections across groups and under concurrent writes, and in kvctl and SQL. The conformance
// suite has their basic behaviour.
#include "kvd/collection.h"

#include <atomic>
#include <future>
#include <random>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/cluster/harness/spread_keys.h"

namespace kvd {
namespace {

using testing::HasSubstr;

class Collections : public testing::Test {
 protected:
  static void SetUpTestSuite() { cluster_ = new MiniCluster(3, kThreeGroups); }
  static void TearDownTestSuite() { delete cluster_; }

  static std::string Kvctl(std::vector<std::string> words, int exit_code = 0) {
    words.insert(words.begin(), {"--timeout-ms", "60000"});
    Finished finished = cluster_->Kvctl(std::move(words));
    EXPECT_EQ(finished.exit_code, exit_code) << finished.output;
    return finished.output;
  }
  static std::string Query(const std::string& statement) {
    return Kvctl({"sql", "--format", "csv", statement});
  }
  static std::string WithN(uint64_t n) { return absl::StrCat(R"({"n": )", n, "}"); }
  static void ExpectConsistent(const Collection& records) {
    auto report = records.Verify();
    ASSERT_TRUE(report.ok()) << report.status();
    EXPECT_EQ(report->findings, std::vector<std::string>());
  }

  static inline MiniCluster* cluster_ = nullptr;
  std::unique_ptr<Client> client_ = cluster_->Connect(std::chrono::minutes(1));
};

TEST_F(Collections, AQuerySeesAcknowledgedWritesInOtherGroups) {
  Kvctl({"shard", "split", "a/i/"});
  Kvctl({"shard", "split", "a/r/"});
  // Three shards in three groups.
  ASSERT_TRUE(MiniCluster::Await(
      [] {
        std::string groups = cluster_->Kvctl({"group", "list"}).output;
        return groups.find("\n4 ") != groups.npos && groups.find("creating") == groups.npos;
      },
      60));
  Kvctl({"shard", "scatter"});
  const Collection records(client_.get(), "a");
  ASSERT_EQ(records.CreateIndex("kind", {.fields = {"kind"}}), absl::OkStatus());
  // Only the first put writes to the group of the entries.
  for (uint64_t n = 0; n < 20; ++n) {
    ASSERT_EQ(records.Put("x", WithN(n)), absl::OkStatus());
    EXPECT_EQ(records.Find("kind", {}).value().records.at(0).json, WithN(n));
  }
}

TEST_F(Collections, IndexesAreBuiltVerifiedAndDroppedWhileOthersWrite) {
  constexpr uint64_t kRecords = 700;
  const Collection records(client_.get(), "busy");
  std::vector<Operation> load;
  for (uint64_t i = 0; i < kRecords; ++i)
    load.push_back(Operation::Put(absl::StrCat("busy/r/", i), WithN(i)));
  ASSERT_TRUE(client_->Batch(load).ok());
  std::atomic<bool> stopped = false;
  auto write = [&](uint64_t seed) {
    std::mt19937_64 random(seed);
    for (uint64_t step = 1; !stopped; ++step) {
      // Every other record follows all existing ones. No value occurs twice.
      uint64_t n = 1'000'000 + step * 2 + seed;
      std::string id = step % 2 == 0 ? absl::StrCat("z", n) : absl::StrCat(random() % kRecords);
      EXPECT_EQ(step % 5 == 0 ? records.Delete(id).status() : records.Put(id, WithN(n)),
                absl::OkStatus());
    }
  };
  auto build = [&] { return records.CreateIndex("n", {.fields = {"n"}, .unique = true}); };
  std::future<void> writers[] = {std::async(std::launch::async, write, 0),
                                 std::async(std::launch::async, write, 1)};
  auto second_builder = std::async(std::launch::async, build);
  EXPECT_EQ(build(), absl::OkStatus());
  EXPECT_EQ(second_builder.get(), absl::OkStatus());
  ExpectConsistent(records);
  EXPECT_EQ(records.Find("n", {}, {.limit = 300}).value().records.size(), 300u);
  EXPECT_TRUE(records.DropIndex("n").value());
  stopped = true;
  for (auto& writer : writers) writer.get();
  EXPECT_EQ(Kvctl({"scan", "busy/i/", "--count"}), "0\n");
}

TEST_F(Collections, AWriteThatBeganBeforeAnIndexMaintainsIt) {
  const Collection records(client_.get(), "late");
  int attempts = 0;
  absl::Status committed = client_->Transact([&](Transaction& t) {
    absl::Status status = records.PutIn(t, "x", WithN(1));
    if (++attempts == 1) status.Update(records.CreateIndex("n", {.fields = {"n"}}));
    return status;
  });
  ASSERT_EQ(committed, absl::OkStatus());
  EXPECT_EQ(records.Find("n", {.values = {1}}).value().records.size(), 1u);
}

TEST_F(Collections, KvctlFindsAndRepairs) {
  Kvctl({"collection", "create-index", "tool", "by", "s", "n", "--unique"});
  Kvctl({"collection", "put", "tool", "x", R"({"s": "a", "n": -1})"});
  EXPECT_THAT(Kvctl({"collection", "put", "tool", "y", R"({"s": "a", "n": -1})"}, 5),
              HasSubstr("violates the unique index"));
  EXPECT_EQ(Kvctl({"collection", "find", "tool", "by", "a", "-1"}),
            "x\t{\"s\": \"a\", \"n\": -1}\n");
  EXPECT_EQ(Kvctl({"collection", "find", "tool", "by", "a", "--start", "0"}), "");
  Kvctl({"put", "tool/r/x", "{}"});
  EXPECT_THAT(Kvctl({"collection", "verify", "tool"}, 1), HasSubstr("1 missing entries, 1 stale"));
  EXPECT_THAT(Kvctl({"collection", "repair", "tool"}), HasSubstr("repaired 2 entries"));
  ExpectConsistent(Collection(client_.get(), "tool"));
  EXPECT_THAT(Kvctl({"-o", "json", "collection", "show", "tool"}),
              HasSubstr(R"("state": "ready", "entries": 1)"));
  Kvctl({"put", "other/i/key", "kept"});
  EXPECT_THAT(Kvctl({"collection", "repair", "other"}, 1), HasSubstr("does not exist"));
  EXPECT_EQ(Kvctl({"get", "other/i/key"}), "kept");
}

TEST_F(Collections, AnUndoDoesNotMixTwoStates) {
  const Collection records(client_.get(), "undone");
  const IndexOptions unique{.fields = {"n"}, .unique = true};
  auto now = [&] { return std::to_string(client_->Put("undone/time", "").value().version); };
  ASSERT_TRUE(records.CreateIndex("n", unique).ok() && records.Put("a", WithN(1)).ok());
  const std::string to = now();
  ASSERT_TRUE(client_->DeleteRange("undone/", "undone0").ok());
  const std::string until = now();
  now();
  Kvctl({"undo", "undone/", "--to", to, "--until", until, "--dry-run"});
  ASSERT_TRUE(records.Put("b", WithN(2)).ok());
  EXPECT_THAT(Kvctl({"undo", "undone/", "--to", to, "--until", until}, 5),
              HasSubstr("undo only the prefix \"undone/r/\""));
  EXPECT_EQ(records.Get("a").value(), std::nullopt);
  Kvctl({"undo", "undone/r/", "--to", to, "--until", until});
  ASSERT_EQ(records.CreateIndex("n", unique), absl::OkStatus());
  EXPECT_EQ(records.Find("n", {}).value().records.size(), 2u);
  Kvctl({"undo", "undone/", "--to", to});
  EXPECT_EQ(records.Find("n", {}).value().records.size(), 1u);
  ExpectConsistent(records);
}

TEST_F(Collections, SqlReadsOnlyTheRecords) {
  const Collection outer(client_.get(), "café"), nested(client_.get(), "café/old");
  ASSERT_EQ(outer.CreateIndex("n", {.fields = {"n"}}), absl::OkStatus());
  EXPECT_THAT(Query("SELECT count(*) FROM café"), HasSubstr("count\n0\n"));
  ASSERT_TRUE(outer.Put("x", WithN(1)).ok() && outer.Put("y", WithN(2)).ok() &&
              nested.Put("y", WithN(3)).ok());
  EXPECT_THAT(
      Query(
          "SELECT id, o.id, o.value ->> 'n' FROM café LEFT JOIN café.old o USING (id) ORDER BY 1"),
      HasSubstr("\nx,,\ny,y,3\n"));
  EXPECT_THAT(Query("EXPLAIN SELECT * FROM café WHERE id = 'y'"), HasSubstr("/r/y\\x00"));
  Kvctl({"table", "infer", "café"});
  EXPECT_THAT(Query("SELECT *, value -> 'n' AS j FROM café WHERE id > 'x'"),
              HasSubstr("id,n,j\ny,2,2\n"));
}

}  // namespace
}  // namespace kvd
