// Values that hold more than one row: each of them counts.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "mapreduce/dataflow/aggregate/number_key.h"
#include "mapreduce/functions/registry.h"
#include "mapreduce/interface/bad_record.h"
#include "proto/foundation/encoding/bytes.h"
#include "tests/mapreduce/functions_testing.h"

namespace kvd::mapreduce {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;
using ::testing::UnorderedElementsAre;

std::string ReasonOf(const Parameters& parameters, const std::string& value) {
  auto mapped = MapPairs("fields", parameters, {{"k", value}});
  auto bad = BadRecordOf(mapped.status());
  return bad ? bad->reason : "";
}

TEST(ManyRows, OfJsonLines) {
  Pairs records = {{"whole",
                    "{\"user\":\"zo\xc3\xab\",\"ms\":12.5}\n{\"user\":\"bob\",\"ms\":3}\n"
                    "{\"user\":\"zo\xc3\xab\",\"ms\":40}\r\n\n{\"user\":\"bob\",\"ms\":8}\n"}};
  auto counts = RunRecipe("group-by", {{"format", "json"}, {"key", "user"}}, {}, records);
  EXPECT_THAT(*counts, UnorderedElementsAre(Pair("bob", "2"), Pair("zo\xc3\xab", "2")));
  auto sums =
      RunRecipe("group-by", {{"format", "json"}, {"key", "user"}, {"value", "ms"}}, {}, records);
  EXPECT_THAT(*sums, UnorderedElementsAre(Pair("bob", "11"), Pair("zo\xc3\xab", "52.5")));
}

TEST(ManyRows, AJsonValueMaySpanLines) {
  Parameters p = {{"format", "json"}, {"key", "a"}, {"value", "/b/0"}};
  EXPECT_THAT(Mapped("fields", p,
                     {{"k",
                       "{\n  \"a\": \"}{\\\"\",\n  \"b\": [\n    1\n  ]\n}\n"
                       "{\"a\": 2, \"b\": [3, {}]} {\"a\": 4, \"b\": [5]}"}}),
              ElementsAre(Pair("}{\"", "1"), Pair("2", "3"), Pair("4", "5")));
  // One row, whose fields are its elements.
  EXPECT_THAT(Mapped("fields", {{"format", "json"}, {"key", "/1"}}, {{"k", "[1,\n2]"}}),
              ElementsAre(Pair("2", "1")));
  EXPECT_THAT(ReasonOf(p, "{\"a\": 1, \"b\": [1]}\nnonsense"), HasSubstr("row 2: "));
  EXPECT_THAT(ReasonOf(p, "{\"a\": 1, \"b\": [1]}\n{\"a\": "), HasSubstr("row 2: "));
}

TEST(ManyRows, AQuotedCellMaySpanLines) {
  Parameters p = {{"format", "csv"}, {"key", "2"}, {"value", "1"}};
  EXPECT_THAT(
      Mapped("fields", p, {{"k", "1,\"a\nb\",x\r\n2,c,\"y\n3,d\"\r\n\r\n4,\"e\"\r\n5,\"f\"\"\""}}),
      ElementsAre(Pair("a\nb", "1"), Pair("c", "2"), Pair("e", "4"), Pair("f\"", "5")));
  EXPECT_THAT(ReasonOf(p, "1,a\n2,\"b"), HasSubstr("row 2: a quoted CSV field is not closed"));
}

TEST(ManyRows, OfDelimitedText) {
  Counters counters;
  Parameters p = {{"key", "1"}, {"value", "2"}};
  EXPECT_THAT(Mapped("fields", p, {{"k", "a\t1\tx\nb\n\nc\t3\n"}, {"l", "d\t4"}}, &counters),
              ElementsAre(Pair("a", "1"), Pair("c", "3"), Pair("d", "4")));
  EXPECT_EQ(counters, (Counters{{"rows_without_field", 1}}));
  // Lines can be the fields of one row.
  EXPECT_THAT(Mapped("fields", {{"key", "2"}, {"delimiter", "\n"}}, {{"k", "a\nb\nc"}}),
              ElementsAre(Pair("b", "1")));
  EXPECT_THAT(Mapped("fields", {{"key", "@value"}}, {{"k", "a\nb"}}),
              ElementsAre(Pair("a\nb", "1")));
}

TEST(ManyRows, TheFirstRowMayNameTheFields) {
  Parameters p = {{"format", "csv"}, {"header", "true"}, {"key", "Phase"}, {"value", "Speed"}};
  Pairs file = {{"file", "Phase,Origin,Speed\nClimb,Ohio,300\nApproach,,\nClimb,\"Iowa\",20\n"}};
  EXPECT_THAT(*RunRecipe("group-by", p, {}, file), ElementsAre(Pair("Climb", "320")));
  p["value"] = "3";
  EXPECT_THAT(*RunRecipe("group-by", p, {}, file), ElementsAre(Pair("Climb", "320")));
  p["value"] = "Spede";
  EXPECT_THAT(ReasonOf(p, file[0].second), HasSubstr("the header row has no field \"Spede\""));
  p = {{"format", "json"}, {"header", "true"}, {"key", "a"}};
  EXPECT_FALSE(MakeMap("fields", p).ok());
}

// Why a query over the CSV columns a and b rejects `row`.
std::string QueryReasonOf(Parameters parameters, const std::string& row) {
  parameters.insert({{"format", "csv"}, {"columns", "a,b"}, {"select", "sum(b)"}});
  auto bad = BadRecordOf(MapPairs("select", parameters, {{"k", row}}).status());
  return bad ? bad->reason : "";
}

TEST(ErrorHints, NameTheNumberFormatThatReadsTheCell) {
  EXPECT_EQ(QueryReasonOf({}, "x,\"1.200,50\""),
            "b: \"1.200,50\" is not a valid number; -p numbers=comma reads it as 1200.50");
  EXPECT_EQ(QueryReasonOf({{"numbers", "comma"}}, "x,\"1,200.50\""),
            "b: \"1,200.50\" is not a valid number; -p numbers=point reads it as 1200.50");
  EXPECT_THAT(QueryReasonOf({}, "x,\"1,200\""),
              HasSubstr("-p numbers=point reads it as 1200; -p numbers=comma reads it as 1.200"));
}

TEST(ErrorHints, GroupByNamesTheNumberFormat) {
  Parameters p = {{"key", "1"}, {"value", "2"}};
  for (const char* null : {"", "n/a"}) {
    p["null"] = null;
    auto bad = BadRecordOf(RunRecipe("group-by", p, {}, {{"k", "x\t1.200,50"}}).status());
    ASSERT_TRUE(bad);
    EXPECT_THAT(bad->reason, HasSubstr("-p numbers=comma reads it as 1200.50"));
  }
}

TEST(ErrorHints, NameTheOptionsForDatesDelimitersAndHeaders) {
  EXPECT_THAT(QueryReasonOf({{"select", "day(b)"}}, "x,31.01.2030"), HasSubstr("-p dates"));
  EXPECT_THAT(QueryReasonOf({{"select", "day(b)"}, {"dates", "%d/%m/%Y"}}, "x,31.01.2030"),
              HasSubstr("-p dates"));
  EXPECT_THAT(QueryReasonOf({{"select", "sum(a)"}}, "1;2"), HasSubstr("-p delimiter"));
  EXPECT_THAT(QueryReasonOf({}, "\"x\";2"), HasSubstr("-p delimiter"));
  EXPECT_THAT(ReasonOf({{"format", "csv"}, {"header", "true"}, {"key", "b"}}, "a;b\n1;2"),
              HasSubstr("only one field: check -p delimiter"));
  EXPECT_THAT(QueryReasonOf({}, "a,b"), HasSubstr("--header yes"));
  EXPECT_THAT(QueryReasonOf({}, "x,n/a"), HasSubstr("-p null"));
}

TEST(ManyRows, EmptyCellsAreMissing) {
  Pairs rows = {{"1", "a,1"}, {"2", "b,"}, {"3", "b,\"\""}, {"4", ",7"}, {"5", "b,2"}};
  Parameters p = {{"format", "csv"}, {"key", "1"}, {"value", "2"}};
  Counters counters;
  EXPECT_THAT(Mapped("fields", p, rows, &counters),
              ElementsAre(Pair("a", "1"), Pair("", "7"), Pair("b", "2")));
  EXPECT_EQ(counters, (Counters{{"rows_without_field", 2}}));
  p["missing"] = "error";
  EXPECT_EQ(BadRecordOf(MapPairs("fields", p, rows).status())->key, "2");
  // An empty text of JSON is a text.
  EXPECT_THAT(Mapped("fields", {{"format", "json"}, {"key", "a"}, {"value", "b"}},
                     {{"k", R"({"a": 1, "b": ""})"}}),
              ElementsAre(Pair("1", "")));
}

TEST(ManyRows, AreJoined) {
  Pairs records = {
      {"order/1", "ann,5\nbob,6\n"}, {"order/2", "ann,7"}, {"user/1", "ann,x\r\ncid,y"}};
  auto rows = RunRecipe("join",
                        {{"left", "order/"},
                         {"right", "user/"},
                         {"left-on", "1"},
                         {"right-on", "1"},
                         {"format", "csv"}},
                        {{"separator", "|"}}, records);
  EXPECT_THAT(*rows, UnorderedElementsAre(Pair("ann", "ann,5|ann,x"), Pair("ann", "ann,7|ann,x")));
  EXPECT_THAT(Mapped("join-sides", {{"left", "l"}, {"right", "r"}}, {{"l1", "a\nb"}}),
              ElementsAre(Pair("1", "La\nb")));
}

TEST(SortByValue, AsNumbersOnRequest) {
  Pairs records;
  Pairs expected;
  const char* const rising[] = {"-1e300", "-10", "-9.5", "-9",    "-0.001", "0",   "0.001",
                                "9",      "10",  "99",   "100.0", "1e2 ",   "101", "1e300"};
  for (const char* number : rising)
    expected.emplace_back(number, "k" + std::to_string(records.size()));
  for (const auto& [number, key] : expected) records.emplace_back(key, number);
  auto rows = RunRecipe("sort-by-value", {{"numbers", "true"}}, {}, records, 3);
  ASSERT_TRUE(rows.ok()) << rows.status();
  Pairs shown;
  for (const auto& [key, value] : *rows) shown.emplace_back(ShownKey(key), value);
  EXPECT_EQ(shown, expected);
  auto wrong = MapPairs("invert", {{"numbers", "true"}}, {{"k", "ten"}});
  EXPECT_EQ(BadRecordOf(wrong.status())->key, "k");
  EXPECT_THAT(Mapped("invert", {}, {{"k", "10"}}), ElementsAre(Pair("10", "k")));
}

}  // namespace
}  // namespace kvd::mapreduce
