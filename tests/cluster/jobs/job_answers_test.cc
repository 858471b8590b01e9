// What kvctl job gives for files as people bring them, and what it refuses to replace.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using testing::AllOf;
using testing::HasSubstr;

class JobAnswers : public JobTest {
 protected:
  static Finished Run(std::vector<std::string> words) {
    words.insert(words.begin(), {"job", "run"});
    return cluster().Kvctl(std::move(words));
  }
  // Standard output alone.
  static std::string RowsOf(const std::vector<std::string>& words) {
    std::string command =
        absl::StrCat(KvctlPath(), " --connect ", cluster().Address(1), " job run");
    for (const std::string& word : words) absl::StrAppend(&command, " '", word, "'");
    return RunProgram({"/bin/sh", "-c", command + " 2>/dev/null"}, 60).output;
  }
};

TEST_F(JobAnswers, EveryRowOfAValueCounts) {
  Put({{"whole/1",
        "{\"user\":\"zo\xc3\xab\",\"ms\":12.5}\n{\"user\":\"bob\",\"ms\":3}\n"
        "{\"user\":\"zo\xc3\xab\",\"ms\":40}\n{\"user\":\"Jos\xc3\xa9\",\"ms\":7.25}\n"
        "{\"user\":\"bob\",\"ms\":8}\n"}});
  EXPECT_EQ(RowsOf({"group-by", "-p", "format=json", "-p", "key=user", "--input", "prefix:whole/"}),
            "Jos\xc3\xa9\t1\nbob\t2\nzo\xc3\xab\t2\n");
}

TEST_F(JobAnswers, EmptyCellsAreSkippedAndBadRecordsInPassing) {
  Put({{"gap/1", "a,1"}, {"gap/2", "b,"}, {"gap/3", "a,0.30000000000000004"}, {"gap/4", "b,x"}});
  EXPECT_EQ(RowsOf({"group-by", "-p", "format=csv", "-p", "key=1", "-p", "value=2", "--bad-records",
                    "5", "--input", "prefix:gap/"}),
            "a\t1.30000000000000004\n");
  auto last = jobs().List({.open = false, .limit = 1, .before = 0});
  ASSERT_TRUE(last.ok()) << last.status();
  JobStatus job = *jobs().Get(last->at(0).id);
  ASSERT_EQ(job.bad_records.size(), 1u);
  EXPECT_EQ(job.bad_records[0].first, "gap/4");
  EXPECT_EQ(PhaseOf(job, "map")->reruns, 0u);
}

TEST_F(JobAnswers, NumbersAreSortedAsSuch) {
  Put({{"n/a", "9"}, {"n/b", "10"}, {"n/c", "100"}});
  EXPECT_EQ(RowsOf({"sort-by-value", "-p", "numbers=true", "--input", "prefix:n/"}),
            "9\tn/a\n10\tn/b\n100\tn/c\n");
  EXPECT_THAT(Run({"sort-by-value", "-p", "numbers=true", "--input", "prefix:n/", "--output",
                   "prefix:sorted/"})
                  .output,
              HasSubstr("sorted by their bytes"));
}

TEST_F(JobAnswers, AnEmptyInputReplacesNothing) {
  Put({{"some/a", "x y"}});
  std::vector<std::string> words = {"word-count", "--input", "prefix:some/", "--output",
                                    "prefix:kept/"};
  EXPECT_EQ(Run(words).exit_code, 0);
  words[2] = "prefix:soem/";
  Finished typo = Run(words);
  EXPECT_EQ(typo.exit_code, 1);
  EXPECT_THAT(typo.output,
              AllOf(HasSubstr("no key begins with \"soem/\""), HasSubstr("--allow-empty")));
  EXPECT_EQ(Under("kept/"), (Rows{{"x", "1"}, {"y", "1"}}));
  words.emplace_back("--allow-empty");
  EXPECT_EQ(Run(words).exit_code, 0);
  EXPECT_EQ(Under("kept/"), Rows());
}

TEST_F(JobAnswers, OnlyWhatJobsHaveWrittenIsReplaced) {
  Put({{"pair/a", "x y"}, {"users/ann", "1"}, {"users/bob", "2"}});
  std::vector<std::string> words = {"word-count", "--input", "prefix:pair/", "--output",
                                    "prefix:u"};
  Finished guarded = Run(words);
  EXPECT_EQ(guarded.exit_code, 1);
  EXPECT_THAT(guarded.output,
              AllOf(HasSubstr("has 2 keys that no job has written"),
                    HasSubstr("the first is \"users/ann\""), HasSubstr("--replace")));
  EXPECT_EQ(Under("u"), (Rows{{"sers/ann", "1"}, {"sers/bob", "2"}}));
  words.emplace_back("--replace");
  EXPECT_EQ(Run(words).exit_code, 0);
  EXPECT_EQ(Under("u"), (Rows{{"x", "1"}, {"y", "1"}}));
  // Its own rows it may replace, until somebody else has written one.
  words.pop_back();
  EXPECT_EQ(Run(words).exit_code, 0);
  Put({{"ux", "mine"}});
  EXPECT_THAT(Run(words).output, HasSubstr("has 1 key that no job has written"));
  EXPECT_EQ(Run({"word-count", "--input", "prefix:pair/", "--replace"}).exit_code, 2);
}

TEST_F(JobAnswers, AnInlineOutputMayBeLarge) {
  Put(HeaderText("large/", 3 << 20));
  Finished run = Run({"copy", "--input", "prefix:large/"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_THAT(run.output, HasSubstr("1048576 B, the limit of INLINE: it is kept in files"));
  std::string rows = RowsOf({"copy", "--input", "prefix:large/"});
  EXPECT_GT(rows.size(), 3U << 20);
  EXPECT_EQ(rows.substr(0, 6), "large/");
}

TEST_F(JobAnswers, RowsAreAloneOnStandardOutput) {
  Put({{"pair/a", "x y"}});
  EXPECT_EQ(RowsOf({"word-count", "--input", "prefix:pair/"}), "x\t1\ny\t1\n");
  EXPECT_EQ(RowsOf({"group-by", "-p", "key=1", "-p", "value=1", "--input", "prefix:pair/"}), "");
  EXPECT_EQ(RowsOf({"word-count", "--input", "prefix:none/"}), "");
}

}  // namespace
}  // namespace kvd
