// Built-in functions, aggregators and recipes over rows that are anything. On d46fcbf a JSON row
// {"t":nan} threw an exception that nobody caught: each store that mapped it ended.
#include "tests/mapreduce/arbitrary_rows.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "mapreduce/interface/bad_record.h"
#include "tests/mapreduce/function_checks.h"
#include "tests/mapreduce/functions_testing.h"

namespace kvd::mapreduce {
namespace {

std::string ReasonOf(const std::string& row) {
  auto mapped = MapPairs("fields", {{"key", "t"}, {"format", "json"}}, {{"record", row}});
  auto bad = BadRecordOf(mapped.status());
  return bad ? bad->reason : mapped.ok() ? "fine" : "nobody is blamed";
}

TEST(ArbitraryRows, AJsonValueThatIsNoneIsABadRecordThatNamesTheField) {
  for (const char* row :
       {R"({"t":nan})", R"({"t":NaN})", R"({"t":n})", R"({"t":nul})", R"({"t":Infinity})",
        R"({"t":-Infinity})", R"({"t":tru})", R"({"t":f})", R"({"t":01})"}) {
    EXPECT_EQ(ReasonOf(row).rfind("the value is not a valid JSON object: field \"/t\": ", 0), 0u)
        << row << ReasonOf(row);
  }
  EXPECT_EQ(ReasonOf(R"({"t":null})"), "fine");
  EXPECT_EQ(ReasonOf(R"({"x":nan,"t":1})"), "fine") << "what is not read is not checked";
}

// On d46fcbf the second field was looked for in a document that simdjson had given up: a null
// pointer ended the store.
TEST(ArbitraryRows, AMalformedArrayIsABadRecordWhicheverFieldsAreWanted) {
  for (const char* row : {R"([,{"a/b":"t"}])", "[[", "[,", "[1,", "{,"}) {
    auto mapped =
        MapPairs("fields", {{"key", "3"}, {"value", "1"}, {"format", "json"}}, {{"record", row}});
    EXPECT_TRUE(mapped.ok() || BadRecordOf(mapped.status())) << row;
  }
}

TEST(ArbitraryRows, EachFunctionGivesTheSameResultOrTheSameError) {
  for (uint64_t seed = 1; seed <= 3000; ++seed) {
    ArbitraryRows rows(seed);
    for (const FunctionInfo& function : ListFunctions()) {
      Parameters parameters = rows.ParametersOf(function.parameters);
      CheckFunction(function.role, function.name, parameters, rows.Records(8));
    }
  }
}

TEST(ArbitraryRows, EachAggregatorTakesAValueOrNamesIt) {
  for (uint64_t seed = 1; seed <= 400; ++seed) {
    ArbitraryRows rows(seed);
    constexpr int kValues = 8;
    std::vector<std::string> values;
    values.reserve(kValues);
    for (int i = 0; i < kValues; ++i)
      values.push_back(i % 2 == 0 ? rows.Value() : rows.Delimited(' '));
    CheckAggregators(values);
  }
}

// A whole job, without the records that it blames. Of sums that are too great nobody is to blame.
absl::StatusOr<Pairs> RunWithoutBadRecords(const std::string& recipe, const Parameters& map,
                                           const Parameters& reduce, Pairs* records,
                                           size_t slice_records) {
  while (true) {
    auto rows = RunRecipe(recipe, map, reduce, *records, slice_records);
    auto bad = BadRecordOf(rows.status());
    if (!bad) return rows;
    size_t before = records->size();
    std::erase_if(*records, [&bad](const auto& record) { return record.first == bad->key; });
    if (records->size() == before)
      return absl::InternalError("a record that is not there is blamed");
  }
}

TEST(ArbitraryRows, EachRecipeGivesTheSameRowsHoweverItsInputIsCut) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    ArbitraryRows rows(seed);
    for (const Recipe& recipe : Recipes()) {
      Parameters map = rows.ParametersOf(FindFunction(Role::kMap, recipe.map)->parameters);
      Parameters reduce;
      if (recipe.reduce != nullptr)
        reduce = rows.ParametersOf(FindFunction(Role::kReduce, recipe.reduce)->parameters);
      bool valid = MakeMap(recipe.map, map).ok() &&
                   (recipe.reduce == nullptr || MakeReduce(recipe.reduce, reduce).ok());
      if (!valid) continue;
      Pairs records = rows.Records(12);
      auto cut = RunWithoutBadRecords(recipe.name, map, reduce, &records, 5);
      auto whole = RunWithoutBadRecords(recipe.name, map, reduce, &records, 12);
      ASSERT_EQ(cut.status().code(), whole.status().code())
          << recipe.name << " " << cut.status() << whole.status();
      if (!cut.ok()) continue;
      std::sort(cut->begin(), cut->end());
      std::sort(whole->begin(), whole->end());
      EXPECT_EQ(*cut, *whole) << recipe.name << " of seed " << seed;
    }
  }
}

}  // namespace
}  // namespace kvd::mapreduce
