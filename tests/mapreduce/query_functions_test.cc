// select and table-sides: where the query language differs from SQL, and that evaluation in
// batches is not observable.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/registry.h"
#include "mapreduce/interface/bad_record.h"
#include "mapreduce/interface/field_counters.h"
#include "tests/mapreduce/functions_testing.h"

namespace kvd::mapreduce {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;
using ::testing::StartsWith;

// The result of `select` for one row of the CSV columns a and b, or the reason why it is bad.
std::string SelectedFrom(const std::string& row, const std::string& select) {
  auto pairs =
      MapPairs("select", {{"format", "csv"}, {"columns", "a,b"}, {"select", select}}, {{"k", row}});
  if (pairs.ok()) return pairs->at(0).second;
  return BadRecordOf(pairs.status()).value_or(BadRecordPayload{}).reason;
}

TEST(QueryLanguage, NumbersCompareExactlyAndKeepTheirText) {
  EXPECT_EQ(SelectedFrom("1.50,15e-1", "a = 1.5, a <= b, a = b, number(a)"), "true,true,false,1.5");
  EXPECT_EQ(SelectedFrom(" 1.50 ,1e3", "sum(a), max(b)"), "1.50,1e3");
  EXPECT_EQ(SelectedFrom("9223372036.854775808,9223372036.854775807", "a > b"), "true");
  std::string digits(60, '7');
  EXPECT_EQ(SelectedFrom(absl::StrCat("-0.", digits, "1,-0.", digits), "a < b"), "true");
  EXPECT_EQ(SelectedFrom("1e399,1e-399", "a > b, b > 0"), "true,true");
  EXPECT_THAT(SelectedFrom("NaN,1", "a > b"), StartsWith("a: \"NaN\" is not a valid number"));
}

TEST(QueryLanguage, TimesKeepTheirNanoseconds) {
  EXPECT_EQ(SelectedFrom("1969-12-31T23:59:59.000000001Z,1969-12-31T23:59:59Z",
                         "time(a) > b, time(a), day(a) < '1970', week(a)"),
            "true,1969-12-31 23:59:59.000000001,true,1970-W01");
}

TEST(QueryLanguage, TheEmptyTextIsNull) {
  EXPECT_EQ(SelectedFrom("  ,xy", "trim(a) is null, match(b, 'x(z?)') is null, trim(a) = b, b"),
            "true,true,,xy");
}

TEST(QueryLanguage, ConditionsStopAtTheDecidingOperand) {
  EXPECT_EQ(SelectedFrom("x,", "a = 'y' and a > 1, a = 'x' or a > 1, b > 1 or a = 'y'"),
            "false,true,");
  EXPECT_THAT(SelectedFrom("x,", "b > 1 and a > 1"), StartsWith("a: \"x\""));
}

TEST(QueryBatches, TheFirstBadRowIsReportedAfterTheRowsBeforeIt) {
  std::vector<std::string> keys;
  std::vector<std::string> rows;
  for (int i = 0; i < 3'000; ++i) {
    keys.push_back(absl::StrCat("k", i));
    rows.push_back(absl::StrCat("\"", i % 2, "\",\"", i, "\""));
  }
  rows[10] = "0,filtered";
  // A batch meets these three errors in the opposite order.
  rows[2'501] = "1,first";
  rows[2'502] = "second,1";
  rows[2'503] = "\"third";
  std::vector<Record> records;
  records.reserve(rows.size());
  for (size_t i = 0; i < rows.size(); ++i) records.push_back({keys[i], rows[i]});
  auto map =
      MakeMap("select",
              {{"format", "csv"}, {"columns", "a,b"}, {"select", "number(b)"}, {"where", "a > 0"}});
  ASSERT_TRUE(map.ok()) << map.status();
  KeepingEmitter out;
  auto bad = BadRecordOf((*map)->Map(records, &out));
  ASSERT_TRUE(bad);
  EXPECT_EQ(bad->key, "k2501");
  EXPECT_THAT(bad->reason, StartsWith("b: \"first\""));
  Pairs expected;
  for (size_t i = 1; i < 2'501; i += 2) expected.emplace_back(keys[i], absl::StrCat(i));
  EXPECT_EQ(out.pairs, expected);
}

TEST(QueryBatches, RowsAfterABadRowAreNotCounted) {
  auto map = MakeMap("select", {{"format", "json"}, {"select", "b, sum(a)"}});
  ASSERT_TRUE(map.ok()) << map.status();
  KeepingEmitter out;
  Record bad = {"bad", R"({"a": 1} {"a": "x"} {"a": 2} {"a": 3, "b": "late"})"};
  Record good = {"good", R"({"a": 4, "b": "y"})"};
  EXPECT_FALSE((*map)->Map({&bad, 1}, &out).ok());
  ASSERT_TRUE((*map)->Map({&good, 1}, &out).ok());
  ASSERT_TRUE((*map)->Finish(&out).ok());
  EXPECT_THAT(out.pairs, ElementsAre(Pair("\"\"", "1"), Pair("y", "4")));
  EXPECT_EQ(out.counters, (Counters{{"nulls in b", 2},
                                    {FieldCounter(kRowsWithField, "a"), 3},
                                    {FieldCounter(kRowsWithField, "b"), 1},
                                    {FieldCounter(kRowsWithoutField, "b"), 2}}));
}

TEST(QueryBatches, TheSidesOfAJoinKeepTheOrderOfTheirRecords) {
  Parameters p = {{"format", "csv"},    {"columns", "a,b"},    {"left", "t/"},
                  {"right", "t/r/"},    {"left-on", "a"},      {"right-on", "a"},
                  {"left-select", "b"}, {"right-select", "b"}, {"right-where", "b > 0"}};
  Pairs records = {{"a", ""},        {"b", ""},       {"t/a", "1,x\n,y"},
                   {"t/r/1", "1,5"}, {"t/r/2", ",6"}, {"t/z", "2,z"}};
  Counters counters;
  EXPECT_THAT(Mapped("table-sides", p, records, &counters),
              ElementsAre(Pair("1", "Lx"), Pair("\"\"", "Ly"), Pair("1", "R5"), Pair("2", "Lz")));
  EXPECT_EQ(counters["rows_of_neither_side"], 2);
  records[4].second = "1,bad";
  auto bad = BadRecordOf(MapPairs("table-sides", p, records).status());
  ASSERT_TRUE(bad);
  EXPECT_EQ(bad->key, "t/r/2");
}

}  // namespace
}  // namespace kvd::mapreduce
