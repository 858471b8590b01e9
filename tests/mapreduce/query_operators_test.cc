// The reduce functions of the templates `query` and `join-tables`, which run SQL's operators.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/block_file.h"
#include "mapreduce/functions/registry.h"
#include "tests/mapreduce/functions_testing.h"

namespace kvd::mapreduce {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

class ListedValues final : public Values {
 public:
  explicit ListedValues(const std::vector<std::string>* values) : values_(*values) {}
  bool Next(std::string_view* value) override {
    if (next_ == values_.size()) return false;
    *value = values_[next_++];
    return true;
  }
  absl::Status status() const override { return absl::OkStatus(); }

 private:
  const std::vector<std::string>& values_;
  size_t next_ = 0;
};

class QueryOperators : public ::testing::Test {
 protected:
  // Reduces the values twice, as two keys, and returns the pairs of the second.
  absl::StatusOr<Pairs> Reduce(const char* function, const Parameters& parameters,
                               const std::vector<std::string>& values) {
    auto reduce = MakeReduce(function, parameters);
    if (!reduce.ok()) return reduce.status();
    (*reduce)->AllowSpills(space_);
    KeepingEmitter out;
    for (const char* key : {"j", "k"}) {
      out.pairs.clear();
      ListedValues listed(&values);
      if (absl::Status status = (*reduce)->Reduce(key, &listed, &out); !status.ok()) return status;
    }
    return out.pairs;
  }

  std::string Totals(const std::string& select, const std::vector<std::string>& values) {
    auto pairs = Reduce("totals", {{"select", select}}, values);
    return pairs.ok() ? pairs->at(0).second : std::string(pairs.status().message());
  }

  WriteBudget disk_{"spill_bytes", 1 << 30};
  SpillSpace space_{::testing::TempDir(), 64 << 10, &disk_};
};

TEST_F(QueryOperators, ResultsHaveTheTextsOfTheLanguage) {
  EXPECT_EQ(Totals("sum(a), g, avg(a), min(a), max(a), min(text(a)), count(a)",
                   {"1.50,1,1.50,1e3,9,x", "1.50,2,15e-1,1000,10,", ",2,,,,"}),
            "3,k,1.66666666666667,1.50,1e3,10,1");
  EXPECT_EQ(Totals("sum(a), avg(a), max(a), median(a), distinct(a), top(2, a, b)", {",,,,,,"}),
            ",,,,0,,");
  EXPECT_EQ(Totals("count(), top(3, a, b)", {"1,5,y", "1,,z", "1,10,", "1,5,x", "1,-7,w"}),
            "5,10,\n5,5,x\n5,5,y");
  EXPECT_THAT(Totals("sum(a)", {"x"}), HasSubstr("\"x\" is not a decimal number"));
}

// 0.29 * 100 is below 29, so SQL's percentile_cont would interpolate.
TEST_F(QueryOperators, APercentileAtAWholeRankIsExact) {
  std::vector<std::string> values(29, "-1e9");
  values.resize(101, "1");
  EXPECT_EQ(Totals("percentile(a, 29)", values), "1");
}

// Stores of different versions exchange these bytes.
TEST_F(QueryOperators, SubtotalsAreThoseOfReleases) {
  const std::string select = "g, count(), sum(a), min(a), avg(a), max(text(a))";
  auto pairs = Reduce("subtotals", {{"select", select}}, {"1,1.25,2.50,1,b", "1,2,3,-1,"});
  ASSERT_TRUE(pairs.ok()) << pairs.status();
  const std::string subtotals = pairs->at(0).second;
  EXPECT_EQ(absl::BytesToHexString(subtotals),
            "22222b"
            "0000"
            "0200"
            "020d80000001020ee6b28000000003"
            "0204322e3530"
            "0200"
            "010162");
  EXPECT_EQ(Totals(select, {subtotals, "1,1,10,4,a", subtotals}), "k,5,7.5,2.50,0.8,b");
  EXPECT_THAT(Totals(select, {subtotals.substr(0, 9)}), HasSubstr("not emitted by select"));
}

TEST_F(QueryOperators, TheValuesOfAGroupSpill) {
  std::vector<std::string> values;
  for (int i = 0; i <= 100'000; ++i) {
    const int64_t n = int64_t{i} * 7'919 % 100'001;
    values.push_back(absl::StrCat("v", n % 30'000, ",", n, ",", std::string(50, 'x'), i));
  }
  const std::string select = "distinct(a), percentile(b, 90), max(text(c))";
  EXPECT_EQ(Totals(select, values), "30000,90000," + std::string(50, 'x') + "99999");
  EXPECT_EQ(disk_.bytes, 0u);
  disk_.bytes_max = 10'000;
  EXPECT_THAT(Totals(select, values), HasSubstr("spill_bytes"));
  space_.directory.clear();
  EXPECT_THAT(Totals(select, values), HasSubstr("the limit of a combine function"));
}

TEST_F(QueryOperators, AJoinKeepsTheOrderOfEachSide) {
  const Parameters left = {{"right-select", "c, d"}, {"kind", "left"}};
  EXPECT_THAT(*Reduce("table-pairs", left, {"Lb", "R2,", "La", "R1,"}),
              ElementsAre(Pair("k/0000000001", "b,2,"), Pair("k/0000000002", "b,1,"),
                          Pair("k/0000000003", "a,2,"), Pair("k/0000000004", "a,1,")));
  EXPECT_THAT(*Reduce("table-pairs", left, {"Lb"}), ElementsAre(Pair("k/0000000001", "b,,")));
  EXPECT_THAT(*Reduce("table-pairs", {{"right-select", "c"}, {"kind", "left"}}, {"Lb"}),
              ElementsAre(Pair("k/0000000001", "b,")));
  EXPECT_THAT(*Reduce("join-pairs", {}, {"L", "R"}), ElementsAre(Pair("k", "\t")));
  EXPECT_THAT(*Reduce("join-pairs", {}, {"Lb"}), ElementsAre());
}

TEST_F(QueryOperators, EitherSideOfAJoinSpills) {
  constexpr int kRows = 70;
  const std::string padding(1 << 20, ' ');
  space_.memory_bytes = 8 << 20;
  for (bool right : {false, true}) {
    std::vector<std::string> values;
    values.reserve(kRows + 1);
    for (int i = 0; i < kRows; ++i) values.push_back(absl::StrCat(right ? "R" : "L", i, padding));
    values.emplace_back(right ? "L" : "R");
    auto pairs = Reduce("join-pairs", {{"separator", ""}}, values);
    ASSERT_TRUE(pairs.ok()) << pairs.status();
    ASSERT_EQ(pairs->size(), size_t{kRows});
    for (int i = 0; i < kRows; ++i) EXPECT_TRUE((*pairs)[i].second == values[i].substr(1)) << i;
    EXPECT_EQ(disk_.bytes, 0u);
  }
}

}  // namespace
}  // namespace kvd::mapreduce
