// Collections across groups and under concurrent writes, and in kvctl and SQL. The conformance
// suite has their basic behaviour.
#include "kvd/collection.h"

#include <atomic>
#include <cmath>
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
  load.reserve(kRecords);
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

TEST_F(Collections, ATransactionSeesItsOwnRecordsAndDoesNotRetryAViolation) {
  const Collection records(client_.get(), "own");
  ASSERT_EQ(records.CreateIndex("n", {.fields = {"n"}, .unique = true}), absl::OkStatus());
  int attempts = 0;
  absl::Status violated = client_->Transact([&](Transaction& t) {
    ++attempts;
    EXPECT_EQ(records.PutIn(t, "a", WithN(1)), absl::OkStatus());
    EXPECT_THAT(records.PatchIn(t, "a", WithN(2)).value().value(), HasSubstr("2"));
    EXPECT_EQ(records.FindIn(t, "n", {.values = {2}}).value().records.size(), 1u);
    return records.PutIn(t, "b", WithN(2));
  });
  EXPECT_TRUE(absl::IsAlreadyExists(violated)) << violated;
  EXPECT_EQ(attempts, 1);
}

TEST_F(Collections, APageIsFullAlthoughItsRecordsExceedOneResponse) {
  const Collection records(client_.get(), "wide");
  ASSERT_EQ(records.CreateIndex("n", {.fields = {"n"}}), absl::OkStatus());
  const std::string wide = R"({"text": ")" + std::string(250'000, 'x') + R"("})";
  for (int i = 10; i < 31; ++i) ASSERT_EQ(records.Put(absl::StrCat(i), wide), absl::OkStatus());
  auto check = [&](const absl::StatusOr<RecordPage>& page) {
    EXPECT_EQ(page.value().records.size(), 20u);
    EXPECT_EQ(records.Find("n", {}, {.page_token = page->next_page_token})->records.at(0).id, "30");
    return page.status();
  };
  EXPECT_TRUE(check(records.Find("n", {}, {.limit = 20})).ok());
  EXPECT_EQ(client_->Transact(
                [&](Transaction& t) { return check(records.FindIn(t, "n", {}, {.limit = 20})); }),
            absl::OkStatus());
}

TEST_F(Collections, AClientRemembersTheIndexesThatItHasDeclared) {
  const IndexOptions unique{.fields = {"n"}, .unique = true};
  ASSERT_EQ(Collection(client_.get(), "kept/").CreateIndex("n", unique), absl::OkStatus());
  const Collection records(client_.get(), "kept");
  ASSERT_TRUE(client_->DeleteRange("kept/", "kept0").ok());
  ASSERT_EQ(records.Put("a", WithN(1)), absl::OkStatus());
  EXPECT_TRUE(absl::IsAlreadyExists(records.Put("b", WithN(1))));
  Kvctl({"collection", "drop-index", "kept", "n"});
  Kvctl({"collection", "create-index", "kept", "n", "other"});
  EXPECT_TRUE(absl::IsFailedPrecondition(records.Find("n", {}).status()));
}

TEST_F(Collections, ValuesThatNoRecordCanHaveAreRefused) {
  const Collection records(client_.get(), "refused");
  ASSERT_EQ(records.CreateIndex("n", {.fields = {"n"}}), absl::OkStatus());
  for (const tuple::Element& value : tuple::Tuple{"\xff", NAN, INFINITY, tuple::Bytes{"a"}})
    EXPECT_TRUE(absl::IsInvalidArgument(records.Find("n", {.values = {value}}).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(records.Put("a", "{\"n\": \"\xff\"}")));
  EXPECT_TRUE(absl::IsInvalidArgument(records.CreateIndex("m", {.fields = {"\xff"}})));
  EXPECT_TRUE(absl::IsNotFound(records.Find("", {}).status()));
}

TEST_F(Collections, KvctlValuesMeanTheSameAsInARecord) {
  Kvctl({"collection", "create-index", "typed", "n", "n"});
  for (std::string value : {"31.0", "9007199254740993", "18446744073709551617", R"("31")"}) {
    const std::string record = R"({"n": )" + value + "}";
    Kvctl({"collection", "put", "typed", value, record});
    EXPECT_EQ(Kvctl({"collection", "find", "typed", "n", value}),
              absl::StrCat(value, "\t", record, "\n"));
  }
  for (const char* refused : {"1e999", "{}", "[1]", R"("\ud800")", "\xff"})
    Kvctl({"collection", "find", "typed", "n", refused}, 2);
}

TEST_F(Collections, TheNeedForARepairIsAWarning) {
  const Collection records(client_.get(), "marked");
  ASSERT_EQ(records.CreateIndex("n", {.fields = {"n"}}), absl::OkStatus());
  ASSERT_EQ(records.Put("a", WithN(1)), absl::OkStatus());
  ASSERT_TRUE(client_->DeleteRange("marked/i/", "marked/i0").ok());
  EXPECT_TRUE(records.Describe().value().needs_repair);
  EXPECT_TRUE(records.FindChecked("n", {}).value().needs_repair);
  testing::internal::CaptureStderr();
  EXPECT_TRUE(records.Find("n", {}).ok());
  EXPECT_THAT(testing::internal::GetCapturedStderr(), HasSubstr("needs a repair"));
  EXPECT_THAT(Kvctl({"collection", "find", "marked", "n"}), HasSubstr("needs a repair"));
  EXPECT_THAT(Kvctl({"collection", "get", "marked", "a"}), HasSubstr("needs a repair"));
  EXPECT_THAT(Kvctl({"collection", "repair", "marked"}), testing::Not(HasSubstr("needs a repair")));
  EXPECT_FALSE(records.Describe().value().needs_repair);
}

TEST_F(Collections, APatchInATransactionKeepsTheLifetimeOfItsKey) {
  const Collection records(client_.get(), "brief");
  ASSERT_TRUE(client_->Put("brief/r/a", WithN(1), {.ttl = std::chrono::hours(1)}).ok());
  absl::Status committed = client_->Transact([&](Transaction& t) {
    absl::Status status = t.PutWithTtl("brief/r/b", WithN(1), std::chrono::hours(1));
    for (const char* id : {"a", "a", "b"}) status.Update(records.PatchIn(t, id, WithN(2)).status());
    return status;
  });
  ASSERT_EQ(committed, absl::OkStatus());
  for (const char* key : {"brief/r/a", "brief/r/b"}) {
    const Value stored = client_->Get(key).value().value();
    EXPECT_THAT(stored.bytes, HasSubstr("2"));
    EXPECT_NE(stored.expires_at, 0u) << key;
  }
}

TEST_F(Collections, KvctlPatchesAndClears) {
  Kvctl({"collection", "create-index", "edit", "n", "n", "--unique"});
  Kvctl({"collection", "put", "edit", "x", R"({"n": 1, "old": true})"});
  EXPECT_EQ(Kvctl({"collection", "patch", "edit", "x", R"({"old": null})"}), "{\"n\":1}\n");
  Kvctl({"collection", "patch", "edit", "missing", "{}"}, 1);
  EXPECT_EQ(Kvctl({"-o", "json", "collection", "clear", "edit"}), "{\"deleted\": 1}\n");
  Kvctl({"collection", "put", "edit", "y", WithN(1)});
  Kvctl({"collection", "put", "edit", "z", WithN(1)}, 5);
}

TEST_F(Collections, KvctlFindsAndRepairs) {
  Kvctl({"collection", "create-index", "tool", "by", "s", "n", "--unique"});
  Kvctl({"collection", "put", "tool", "x", R"({"s": "a", "n": -1})"});
  EXPECT_THAT(Kvctl({"collection", "put", "tool", "y", R"({"s": "a", "n": -1})"}, 5),
              HasSubstr("violates the unique index"));
  EXPECT_EQ(Kvctl({"collection", "find", "tool", "by", "a", "-1"}),
            "x\t{\"s\": \"a\", \"n\": -1}\n");
  EXPECT_EQ(Kvctl({"collection", "find", "tool", "by", "a", "--start", "0"}), "");
  ASSERT_TRUE(client_->DeleteRange("tool/i/", "tool/i0").ok());
  Kvctl({"put", "tool/i/stale", "x"});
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
  ASSERT_EQ(records.Repair().status(), absl::OkStatus());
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
