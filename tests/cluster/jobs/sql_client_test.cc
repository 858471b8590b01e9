// The C++ client's SQL API on a real store.
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/jobs.h"
#include "kvd/sql.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using SqlCells = std::vector<std::optional<std::string>>;

class SqlClient : public testing::Test {
 protected:
  SqlClient()
      : cluster_(1),
        client_(cluster_.Connect()),
        sql_(Sql::Connect({.addresses = {cluster_.Address(1)}}).value()) {
    // A new cluster raises its version shortly after its start.
    EXPECT_TRUE(MiniCluster::Await([this] { return sql_->Execute("SELECT 1").ok(); }));
  }

  static std::vector<SqlCells> RowsOf(const absl::StatusOr<std::unique_ptr<SqlResult>>& result) {
    EXPECT_EQ(result.status(), absl::OkStatus());
    std::vector<SqlCells> rows;
    if (!result.ok()) return rows;
    while ((*result)->Next()) rows.emplace_back((*result)->row().begin(), (*result)->row().end());
    EXPECT_EQ((*result)->status(), absl::OkStatus());
    EXPECT_FALSE((*result)->Next());
    return rows;
  }

  MiniCluster cluster_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<Sql> sql_;
};

TEST_F(SqlClient, QueriesReturnTypedRows) {
  auto result = sql_->Execute(
      "SELECT $1::bigint + 1 AS n, $2::text AS a, $3::text AS b, $4::text AS c, "
      "timestamptz '2030-01-01 00:00Z' AS t",
      {.parameters = {"41", "", std::nullopt, "a,\"b\"\n"}, .time_zone = "Asia/Tokyo"});
  ASSERT_THAT(RowsOf(result),
              ElementsAre(SqlCells{"42", "", std::nullopt, "a,\"b\"\n", "2030-01-01 09:00:00+09"}));
  EXPECT_EQ((*result)->columns()[0].name, "n");
  EXPECT_EQ((*result)->columns()[4].type, "timestamptz");

  ASSERT_EQ(sql_->Execute("CREATE TABLE n AS SELECT 0 AS x").status(), absl::OkStatus());
  auto first = client_->Put("n/a", "1");
  ASSERT_TRUE(first.ok() && client_->Put("n/b", "two").ok());
  const std::string sum = "SELECT sum(x) FROM n";
  EXPECT_THAT(RowsOf(sql_->Execute(sum, {.timestamp = first->version})),
              ElementsAre(SqlCells{"1"}));
  absl::Status failed = sql_->Execute(sum).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(failed)) << failed;
  EXPECT_THAT(failed.ToString(), HasSubstr("two"));
  result = sql_->Execute(sum, {.limits = {.bad_records = 1}});
  ASSERT_THAT(RowsOf(result), ElementsAre(SqlCells{"1"}));
  EXPECT_EQ((*result)->job().bad_count, 1u);

  result = sql_->Execute("EXPLAIN " + sum);
  ASSERT_THAT(RowsOf(result), testing::Contains(ElementsAre(testing::Optional(HasSubstr("n/")))));
  EXPECT_EQ((*result)->columns().size(), 1u);
  EXPECT_TRUE(absl::IsInvalidArgument(sql_->Submit("EXPLAIN " + sum).status()));
  EXPECT_THAT(sql_->Execute("SELECT )").status().ToString(), HasSubstr("(line 1, column 8)"));
}

TEST_F(SqlClient, TablesAndViewsAreCreatedOnce) {
  ASSERT_TRUE(client_->Put("n/a", "1").ok());
  const std::string create = "CREATE TABLE copy AS SELECT key FROM kv('n/')";
  auto job = sql_->Submit(create, {.nonce = 17});
  ASSERT_TRUE(job.ok()) << job.status();
  EXPECT_EQ(sql_->Submit(create, {.nonce = 17}).value_or(0), *job);
  auto result = sql_->Wait(*job);
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_THAT(RowsOf(result), ElementsAre());
  EXPECT_EQ((*result)->job().output_records, 1u);
  EXPECT_FALSE(sql_->Execute(create).ok());
  EXPECT_EQ(sql_->Execute(create, {.replace = true}).status(), absl::OkStatus());
  EXPECT_TRUE(absl::IsInvalidArgument(sql_->Execute("SELECT 1", {.replace = true}).status()));

  result = sql_->Execute("CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM kv('n/')");
  ASSERT_TRUE(result.ok()) << result.status();
  EXPECT_THAT(RowsOf(sql_->Execute("SELECT * FROM total")), ElementsAre(SqlCells{"1"}));
  const uint64_t view = (*result)->job().id;
  EXPECT_TRUE(MiniCluster::Await([&] { return sql_->Cancel(view).ok(); }));
  EXPECT_TRUE(absl::IsCancelled(sql_->Wait(view).status()));
}

TEST_F(SqlClient, ReadersOfAStaleViewAreWarned) {
  auto jobs = Jobs::Connect({.addresses = {cluster_.Address(1)}}).value();
  ASSERT_TRUE(client_->Put("n/a", "1").ok());
  ASSERT_EQ(
      sql_->Execute("CREATE MATERIALIZED VIEW v AS SELECT sum(value::int) FROM kv('n/')").status(),
      absl::OkStatus());
  auto is_stale = [&jobs] {
    auto views = jobs->Views("v/");
    return views.ok() && views->size() == 1 && !views->front().warning.empty();
  };
  ASSERT_TRUE(client_->Put("n/b", "two").ok());
  ASSERT_TRUE(MiniCluster::Await(is_stale));
  auto result = sql_->Execute("SELECT * FROM v");
  ASSERT_THAT(RowsOf(result), ElementsAre(SqlCells{"1"}));
  EXPECT_THAT((*result)->warnings(), ElementsAre(HasSubstr("is stale")));
  EXPECT_EQ(jobs->Warnings((*result)->job().id).value(), (*result)->warnings());
  EXPECT_TRUE(jobs->Views("n/").value().empty());
}

}  // namespace
}  // namespace kvd
