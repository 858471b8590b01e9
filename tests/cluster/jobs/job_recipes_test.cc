// Each recipe on real stores, over real text and over words of a Zipfian distribution, against what
// a few lines make of the same rows.
#include <algorithm>
#include <cstdlib>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

class JobRecipes : public JobTest, public testing::WithParamInterface<const char*> {
 protected:
  // Under text/ and, as words with a number each, under rows/; both below the parameter.
  struct Data {
    Rows text;
    Rows numbers;
  };
  static const Data& TheData() {
    static std::map<std::string, Data> all;
    auto [it, first] = all.try_emplace(GetParam());
    Data& data = it->second;
    if (!first) return data;
    bool real = it->first == "licences";
    data.text = real ? LicenceText(Under("text/")) : ZipfianText(Under("text/"), 600'000);
    data.numbers = WordsAndNumbers(Under("rows/"), data.text, 5'000);
    Put(data.text);
    Put(data.numbers);
    return data;
  }
  static const Rows& Text() { return TheData().text; }
  static const Rows& Numbers() { return TheData().numbers; }
  static std::string Under(const char* what) { return absl::StrCat(GetParam(), "/", what); }

  // The job's rows, sorted; those of each partition come in order if the recipe says so.
  static Pairs RunFiles(const JobSpec& given) {
    JobSpec spec = given;
    spec.output.kind = JobOutput::Kind::kJsonLines;
    JobStatus job = Run(spec);
    auto rows = ResultOf(&jobs(), job.id);
    EXPECT_TRUE(rows.ok()) << rows.status();
    if (!rows.ok()) return {};
    if (job.spec.order == JobOrder::kTotal) {
      EXPECT_TRUE(std::is_sorted(rows->begin(), rows->end(),
                                 [](const auto& a, const auto& b) { return a.first < b.first; }));
    }
    return Sorted(*std::move(rows));
  }
  static Pairs RunRecipe(const char* recipe, const char* input,
                         JobCode::Parameters parameters = {}) {
    return RunFiles(RecipeOver(recipe, Under(input), {}, std::move(parameters)));
  }
};

INSTANTIATE_TEST_SUITE_P(Over, JobRecipes, testing::Values("licences", "zipfian"),
                         [](const auto& info) { return std::string(info.param); });

TEST_P(JobRecipes, WordCount) {
  const Rows expected = CountedWords(Text());
  EXPECT_EQ(RunRecipe("word-count", "text/"), PairsOf(expected));
}

TEST_P(JobRecipes, InvertedIndex) {
  const Rows expected = IndexedWords(Text(), "|");
  EXPECT_EQ(RunRecipe("inverted-index", "text/", {{"separator", "|"}}), PairsOf(expected));
}

TEST_P(JobRecipes, Grep) {
  // One that is there, and not everywhere.
  std::string word = WordsOf(Text().begin()->second).back();
  Pairs expected = LinesWith(Text(), word);
  ASSERT_FALSE(expected.empty());
  EXPECT_EQ(RunRecipe("grep", "text/", {{"pattern", word}}), expected);
}

TEST_P(JobRecipes, Copy) { EXPECT_EQ(RunRecipe("copy", "text/"), PairsOf(Text())); }

TEST_P(JobRecipes, SortByValue) {
  EXPECT_EQ(RunRecipe("sort-by-value", "rows/"), ByValue(Numbers()));
}

TEST_P(JobRecipes, GroupBy) {
  const Rows expected = SummedNumbers(Numbers());
  EXPECT_EQ(RunRecipe("group-by", "rows/", {{"key", "1"}, {"value", "2"}}), PairsOf(expected));
}

TEST_P(JobRecipes, GroupByWithOtherAggregators) {
  std::map<JobAggregator, Rows> expected;
  for (auto& [group, numbers] : NumbersOf(Numbers())) {
    std::sort(numbers.rbegin(), numbers.rend());
    expected[JobAggregator::kCount][group] = std::to_string(numbers.size());
    expected[JobAggregator::kMin][group] = std::to_string(numbers.back());
    expected[JobAggregator::kMax][group] = std::to_string(numbers.front());
    std::string& top = expected[JobAggregator::kTopK][group] = std::to_string(numbers.front());
    if (numbers.size() > 1) absl::StrAppend(&top, "\n", numbers[1]);
  }
  for (const auto& [aggregator, rows] : expected) {
    JobSpec spec = RecipeOver("group-by", Under("rows/"), {}, {{"key", "1"}, {"value", "2"}});
    spec.aggregator = aggregator;
    if (aggregator == JobAggregator::kTopK) spec.top = 2;
    EXPECT_EQ(RunFiles(spec), PairsOf(rows)) << static_cast<int>(aggregator);
  }
}

TEST_P(JobRecipes, GroupByOfCsvAndJson) {
  const Rows expected = SummedNumbers(Numbers());
  Rows rows;
  for (const auto& [key, value] : Numbers()) {
    auto fields = SplitAt(value, '\t');
    std::string number = key.substr(Under("rows/").size());
    rows[Under("csv/") + number] = absl::StrCat("\"", fields[0], "\",x,", fields[1]);
    rows[Under("json/") + number] =
        absl::StrCat(R"({"number": )", fields[1], R"(, "word": ")", fields[0], "\"}");
  }
  Put(rows);
  EXPECT_EQ(RunRecipe("group-by", "csv/", {{"format", "csv"}, {"key", "1"}, {"value", "3"}}),
            PairsOf(expected));
  EXPECT_EQ(
      RunRecipe("group-by", "json/", {{"format", "json"}, {"key", "word"}, {"value", "number"}}),
      PairsOf(expected));
}

TEST_P(JobRecipes, CountDistinctIsAboutRight) {
  auto expected = DifferentNumbers(Numbers());
  Pairs counts = RunRecipe("count-distinct", "rows/", {{"key", "1"}, {"value", "2"}});
  ASSERT_EQ(counts.size(), expected.size());
  // Of few values two may be taken for one.
  for (const auto& [group, count] : counts) {
    double allowed = std::max(1.0, 0.08 * expected[group]);
    EXPECT_NEAR(std::atof(count.c_str()), expected[group], allowed) << group;
  }
}

// How often a word is there with the rows that have it.
TEST_P(JobRecipes, Join) {
  const Rows counts = CountedWords(Text());
  Rows rows;
  for (const auto& [word, count] : counts) rows[Under("counts/") + word] = count;
  Pairs expected;
  int number = 0;
  for (const auto& [word, sum] : SummedNumbers(Numbers())) {
    if (++number % 3 == 0) continue;
    rows[Under("sums/") + word] = sum;
    expected.emplace_back(word, absl::StrCat(counts.at(word), ",", sum));
  }
  Put(rows);
  JobSpec spec = RecipeOver("join", Under("counts/"), JobOutput::Replace(Under("joined/")),
                            {{"separator", ","}});
  spec.inputs.push_back(JobInput::Prefix(Under("sums/")));
  Run(spec);
  EXPECT_EQ(PairsOf(JobTest::Under(Under("joined/"))), expected);
}

TEST_P(JobRecipes, Sizes) {
  const Rows expected = CountedSizes(Text());
  EXPECT_EQ(RunRecipe("sizes", "text/"), PairsOf(expected));
}

TEST_P(JobRecipes, SampleTakesTheSameRowsEachTime) {
  Pairs sampled = RunRecipe("sample", "rows/", {{"rate", "0.1"}});
  EXPECT_GT(sampled.size(), 350u);
  EXPECT_LT(sampled.size(), 650u);
  for (const auto& [key, value] : sampled) EXPECT_EQ(Numbers().at(key), value);
  EXPECT_EQ(RunRecipe("sample", "rows/", {{"rate", "0.1"}}), sampled);
}

}  // namespace
}  // namespace kvd
