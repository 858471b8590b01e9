// Dry runs, and which code there is.
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "mapreduce/runner/catalog.h"
#include "tests/mapreduce/runner/stores.h"
#include "tests/mapreduce/worker/worker_fixture.h"

namespace kvd::jobs {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Emit = DryRunResult::Emit;

class DryRunTest : public mapreduce::WorkerTest {
 protected:
  DryRunResult Run(const JobSpec& spec, const std::vector<Row>& rows) {
    return stores_.runner(0).DryRun(spec, Effective(spec.limits, {}), rows);
  }

  Stores stores_{1, host_};
};

TEST_F(DryRunTest, TellsWhatEachRecordEmits) {
  DryRunResult result = Run(SpecOf("word-count"), {{"a", "to be"}, {"b", "or not to be"}});
  ASSERT_TRUE(result.error.ok()) << result.error;
  EXPECT_EQ(result.records, 2U);
  EXPECT_EQ(result.emitted, 6U);
  EXPECT_THAT(result.emits,
              ElementsAre(Emit{"a", "to", "1"}, Emit{"a", "be", "1"}, Emit{"b", "or", "1"},
                          Emit{"b", "not", "1"}, Emit{"b", "to", "1"}, Emit{"b", "be", "1"}));
  EXPECT_THAT(result.output,
              ElementsAre(Row{"be", "2"}, Row{"not", "1"}, Row{"or", "1"}, Row{"to", "2"}));
  EXPECT_EQ(result.output_rows, 4U);
  EXPECT_FALSE(std::filesystem::exists(stores_.directory(0) + "/jobs/job-0"));
}

TEST_F(DryRunTest, RunsAllOfAJobsCode) {
  JobSpec spec = SpecOf("copy");
  spec.map = Script("function map(k, v) print(k) count('seen') emit(v, 1) end");
  spec.reduce = Script(
      "function reduce(k, values) local n = 0 for v in values do n = n + 1 end emit(k, n) end");
  spec.partition = Script("function partition(k, n) print('where', k) return 0 end");
  DryRunResult result = Run(spec, {{"a", "x"}, {"b", "y"}, {"c", "x"}});
  ASSERT_TRUE(result.error.ok()) << result.error;
  EXPECT_THAT(result.output, ElementsAre(Row{"x", "2"}, Row{"y", "1"}));
  EXPECT_EQ(result.counters["seen"], 3);
  EXPECT_THAT(result.log, ElementsAre("a", "b", "c", "where\tx", "where\ty", "where\tx"));
}

TEST_F(DryRunTest, AnOutputInKeysHasOneRowForEach) {
  JobSpec spec = SpecOf("sort-by-value");
  std::vector<Row> rows = {{"a", "x"}, {"b", "y"}, {"c", "x"}};
  EXPECT_TRUE(Run(spec, rows).error.ok());
  spec.output = {OutputKind::kReplace, "out/"};
  DryRunResult result = Run(spec, rows);
  EXPECT_THAT(std::string(result.error.message()), HasSubstr("two rows for key \"out/x\""));
  EXPECT_EQ(result.output_rows, 3U);
}

TEST_F(DryRunTest, SaysHowFarItCame) {
  JobSpec spec = SpecOf("copy");
  spec.map = Script("function map(k, v) if k == 'b' then error('no') end emit(k, v) end");
  DryRunResult result = Run(spec, {{"a", "x"}, {"b", "y"}, {"c", "x"}});
  EXPECT_THAT(std::string(result.error.message()),
              HasSubstr("record \"b\": script error at line 1: no"));
  EXPECT_EQ(result.records, 2U);
  EXPECT_THAT(result.emits, ElementsAre(Emit{"a", "a", "x"}));
  EXPECT_THAT(result.output, IsEmpty());
}

TEST_F(DryRunTest, ListsAreBounded) {
  JobSpec spec = SpecOf("copy");
  spec.map =
      Script("function map(k, v) for i = 1, 5000 do emit(string.format('%04d', i), v) end end");
  DryRunResult result = Run(spec, {{"a", "x"}});
  ASSERT_TRUE(result.error.ok()) << result.error;
  EXPECT_EQ(result.emits.size(), kDryRunListed);
  EXPECT_EQ(result.emitted, 5'000U);
  EXPECT_EQ(result.output.size(), kDryRunListed);
  EXPECT_EQ(result.output_rows, 5'000U);
}

class CatalogTest : public mapreduce::WorkerTest {
 protected:
  std::string Check(Role role, const Code& code, absl::StatusCode expected) {
    absl::Status status = CodeCatalog(host_).Check(role, code);
    EXPECT_EQ(status.code(), expected) << status;
    return std::string(status.message());
  }
  static constexpr auto kInvalid = absl::StatusCode::kInvalidArgument;
  static constexpr auto kNotFound = absl::StatusCode::kNotFound;
  static constexpr auto kOk = absl::StatusCode::kOk;
};

TEST_F(CatalogTest, KnowsBuiltInFunctions) {
  Check(Role::kMap, {CodeKind::kBuiltin, "words", {}}, kOk);
  Check(Role::kCombine, {CodeKind::kBuiltin, "distinct", {}}, kOk);
  EXPECT_THAT(
      Check(Role::kMap, {CodeKind::kBuiltin, "word", {}}, kNotFound),
      HasSubstr("map: there is no built-in map function \"word\"; available: fields, grep"));
  EXPECT_THAT(Check(Role::kReduce, {CodeKind::kBuiltin, "words", {}}, kNotFound),
              HasSubstr("reduce: there is no built-in reduce function"));
  EXPECT_THAT(Check(Role::kPartition, {CodeKind::kBuiltin, "hash", {}}, kNotFound),
              HasSubstr("partition: there is no built-in partition function \"hash\""));
  EXPECT_THAT(Check(Role::kMap, {CodeKind::kBuiltin, "grep", {}}, kInvalid), HasSubstr("pattern"));
  EXPECT_THAT(Check(Role::kMap, {CodeKind::kBuiltin, "grep", {{"pattern", "("}}}, kInvalid),
              HasSubstr("pattern"));
}

TEST_F(CatalogTest, CompilesScripts) {
  Check(Role::kMap, Script("function map(k, v) end"), kOk);
  EXPECT_THAT(Check(Role::kMap, Script("function map(k, v)\n  x = = 1 end"), kInvalid),
              ::testing::StartsWith("map: syntax error at line 2, column 7"));
  EXPECT_THAT(Check(Role::kReduce, Script("function map(k, v) end"), kInvalid),
              HasSubstr("reduce"));
}

TEST_F(CatalogTest, KnowsTheNativeWorkersOfTheList) {
  Check(Role::kMap, {CodeKind::kNative, "test", {{"do", "echo"}}}, kOk);
  EXPECT_THAT(Check(Role::kMap, {CodeKind::kNative, "other", {}}, kInvalid),
              HasSubstr("\"other\""));
  EXPECT_THAT(Check(Role::kMap, {CodeKind::kNative, "test", {{"do", "throw-at-start"}}}, kInvalid),
              HasSubstr("no such column"));
}

}  // namespace
}  // namespace kvd::jobs
