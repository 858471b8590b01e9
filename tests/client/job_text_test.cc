// What kvctl shows of jobs, and their rows as text and files.
#include "client/kvctl/text/job_text.h"

#include <filesystem>
#include <fstream>
#include <iterator>

#include "absl/strings/match.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/job_rows.h"
#include "client/kvctl/text/transfer_record.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/scratch_directory.h"

namespace kvd::kvctl {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

constexpr uint64_t kSecond = uint64_t{1'000} << 18;

v1::JobStatus Running() {
  v1::JobStatus job;
  job.set_job_id(7);
  job.mutable_spec()->set_name("word-count");
  job.mutable_spec()->mutable_map()->set_builtin("words");
  job.mutable_spec()->add_inputs()->set_prefix("books/");
  job.set_state(v1::JobStatus::RUNNING);
  job.set_submitted(1'000 * kSecond);
  job.set_started(1'001 * kSecond);
  job.set_left_ms(15'000);
  auto* map = job.add_phases();
  map->set_name(v1::JobStatus::Phase::MAP);
  map->set_tasks(4);
  map->set_tasks_done(1);
  map->set_tasks_running(2);
  map->set_reruns(1);
  map->set_bytes(4 << 20);
  map->set_bytes_done(2 << 20);
  auto* reduce = job.add_phases();
  reduce->set_name(v1::JobStatus::Phase::REDUCE);
  reduce->set_tasks(2);
  return job;
}

v1::JobStatus Done() {
  v1::JobStatus job = Running();
  job.clear_phases();
  job.clear_left_ms();
  job.set_state(v1::JobStatus::DONE);
  job.set_ended(1'013 * kSecond + kSecond / 2);
  job.set_output_records(3);
  job.set_bad_count(1);
  (*job.mutable_counters())["rows"] = 12;
  auto* bad = job.add_bad_records();
  bad->set_key("k\x01");
  bad->set_reason("no number");
  return job;
}

TEST(JobText, Progress) {
  EXPECT_THAT(ProgressLines(Running(), 200),
              ElementsAre("job 7 word-count: running, about 15s left",
                          "map     [##########..........]  50 %  2.0 MiB of 4.0 MiB, 1 of 4 tasks, "
                          "2 running, 1 run again",
                          "reduce  [....................]   0 %  0 B of 0 B, 0 of 2 tasks"));
  for (const std::string& line : ProgressLines(Running(), 30)) EXPECT_LE(line.size(), 30u);
  EXPECT_EQ(ProgressLine(Running()),
            "job 7 word-count: running, about 15s left; map 50 %, 1 of 4 tasks, 2 running, 1 run "
            "again");
}

// A terminal must not be broken by what is in a name, nor a character by a terminal's width.
TEST(JobText, NamesMayBeAnything) {
  v1::JobStatus job = Running();
  job.mutable_spec()->set_name("\x1b[2Jä");
  std::string line = ProgressLines(job, 200)[0];
  EXPECT_THAT(line, HasSubstr("\\x1b[2Jä: "));
  size_t middle = line.find("ä") + 1;
  EXPECT_EQ(ProgressLines(job, middle)[0], line.substr(0, middle - 1));
}

TEST(JobText, WhatCameOfIt) {
  std::string text = JobText(Done());
  for (const char* part :
       {"state      done", "input      prefix:books/", "map        builtin:words",
        "took       13s, after waiting for 1.0 s", "wrote      3 records",
        "skipped    1 bad record\n", "rows     12", "k\\x01"}) {
    EXPECT_THAT(text, HasSubstr(part));
  }
}

TEST(JobText, WhatWasAskedFor) {
  v1::JobStatus job = Done();
  EXPECT_THAT(JobText(job), Not(HasSubstr("limits")));
  job.mutable_spec()->set_order(v1::JobSpec::TOTAL);
  job.mutable_spec()->set_reducers(4);
  job.mutable_spec()->mutable_limits()->set_memory_bytes(32 << 20);
  job.mutable_spec()->mutable_limits()->set_deadline_ms(90'000);
  std::string text = JobText(job);
  for (const char* part :
       {"order      total\n", "reducers   4\n", "limits     memory 32.0 MiB, deadline 1m30s\n"})
    EXPECT_THAT(text, HasSubstr(part));
}

TEST(JobText, WhatNobodyMeansIsSaid) {
  v1::JobStatus job = Done();
  (*job.mutable_counters())["kvd.map_records"] = 5;
  EXPECT_EQ(WarningsText(job), "");
  (*job.mutable_counters())["rows_without_field"] = 5;
  EXPECT_THAT(WarningsText(job), HasSubstr("no row has the field"));
  (*job.mutable_counters())["kvd.map_records"] = 0;
  job.mutable_spec()->mutable_output()->set_kind(v1::JobOutput::REPLACE);
  job.mutable_spec()->mutable_output()->set_prefix("counts/");
  EXPECT_EQ(WarningsText(job),
            "no record was read: the input is empty, and the keys under counts/ were deleted\n");
}

TEST(JobText, ASummaryShowsWhatWasSkipped) {
  v1::JobStatus job = Done();
  job.clear_counters();
  job.clear_bad_count();
  (*job.mutable_counters())["kvd.map_records"] = 5;
  (*job.mutable_counters())["rows with amount"] = 5;
  EXPECT_EQ(JobSummary(job), "job 7 word-count: done, 5 records in, 3 out, 13s\n");
  v1::JobStatus continuous = job;
  continuous.mutable_standing();
  EXPECT_THAT(JobSummary(continuous), testing::Not(testing::HasSubstr(" out")));
  job.set_bad_count(1);
  job.set_reason("a note");
  (*job.mutable_counters())["nulls in amount"] = 2;
  EXPECT_THAT(JobSummary(job), HasSubstr("; skipped 1 bad record (kvctl job show 7); "
                                         "nulls in amount: 2; a note\n"));
}

TEST(JobText, AList) {
  v1::ListJobsResponse jobs;
  *jobs.add_jobs() = Running();
  *jobs.add_jobs() = Done();
  std::string text = JobsText(jobs);
  EXPECT_THAT(text, HasSubstr("7    word-count  running  map 50 %  1970-01-01T00:16:40Z"));
  EXPECT_THAT(text, HasSubstr("7    word-count  done     -         1970-01-01T00:16:40Z"));
}

TEST(JobText, OneFunction) {
  v1::ListFunctionsResponse all;
  auto* recipe = all.add_recipes();
  recipe->set_name("word-count");
  recipe->set_help("how often");
  auto* parameter = recipe->add_parameters();
  parameter->set_name("lower");
  parameter->set_fallback("false");
  parameter = recipe->add_parameters();
  parameter->set_name("must");
  parameter->set_required(true);
  all.add_functions()->set_name("words");
  auto found = FunctionsOf(all, "wordcount");
  ASSERT_TRUE(found.ok()) << found.status();
  EXPECT_TRUE(found->functions().empty());
  std::string text = FunctionText(*found);
  EXPECT_THAT(text, HasSubstr("job template word-count: how often"));
  EXPECT_LT(text.find("must"), text.find("lower")) << "what has to be given comes first";
  all.clear_functions();
  EXPECT_EQ(FunctionsOf(all, "words").status(),
            absl::NotFoundError("unknown job template or function words; available: word-count"));
}

TEST(JobRows, Csv) {
  EXPECT_EQ(RowText(RowFormat::kCsv, "a", "b"), "a,b\n");
  EXPECT_EQ(RowText(RowFormat::kCsv, "a,\"b\"", "c\r\n"), "\"a,\"\"b\"\"\",\"c\r\n\"\n");
  EXPECT_EQ(RowText(RowFormat::kCsv, "", "\xff"), ",\xff\n");
}

// Whatever the bytes are, import takes them as they were.
TEST(JobRows, JsonLosesNothing) {
  std::string all;
  for (int c = 0; c < 256; ++c) all += static_cast<char>(c);
  for (const std::string& key : {std::string("a\tb\x01\"\\"), all, std::string("ä")}) {
    auto again = ParseRecord(RecordFormat::kJson, RowText(RowFormat::kJson, key, all));
    ASSERT_TRUE(again.ok()) << Escape(key);
    EXPECT_EQ(again->key, key);
    EXPECT_EQ(again->value, all);
  }
}

class ResultDirectoryTest : public testing::Test {
 protected:
  static v1::FetchResultResponse Page(uint32_t partition, const std::string& key) {
    v1::FetchResultResponse page;
    page.set_partition(partition);
    if (!key.empty()) page.add_rows()->set_key(key);
    return page;
  }
  std::string Read(const std::string& name) const {
    std::ifstream in(path_ + "/" + name, std::ios::binary);
    return std::string(std::istreambuf_iterator<char>(in), {});
  }
  std::vector<std::string> Names() const {
    std::vector<std::string> names;
    for (const auto& it : std::filesystem::directory_iterator(path_)) {
      names.push_back(it.path().filename().string());
    }
    std::sort(names.begin(), names.end());
    return names;
  }

  ScratchDirectory scratch_;
  const std::string path_ = scratch_.path() + "/to/here";
};

TEST_F(ResultDirectoryTest, AFileAPartitionAndTheManifestLast) {
  ResultDirectory out(path_, RowFormat::kCsv);
  ASSERT_TRUE(out.Begin(Done()).ok());
  ASSERT_TRUE(out.Add(Page(0, "a")).ok());
  ASSERT_TRUE(out.Add(Page(0, "b")).ok());
  EXPECT_THAT(Names(), ElementsAre("part-00000.csv.new"));
  ASSERT_TRUE(out.Add(Page(1, "")).ok());
  EXPECT_EQ(Read("part-00000.csv"), "a,\nb,\n");
  EXPECT_EQ(Read("manifest.json"), "");
  ASSERT_TRUE(out.Finish().ok());
  EXPECT_THAT(Names(), ElementsAre("manifest.json", "part-00000.csv", "part-00001.csv"));
  EXPECT_THAT(Read("manifest.json"),
              HasSubstr("\"rows\": 2, \"files\": [{\"file\": \"part-00000.csv\", \"partition\": 0, "
                        "\"rows\": 2, \"bytes\": 6}, {\"file\": \"part-00001.csv\""));
}

TEST_F(ResultDirectoryTest, WhatIsNotWholeIsNotThere) {
  {
    ResultDirectory out(path_, RowFormat::kJson);
    ASSERT_TRUE(out.Begin(Done()).ok());
    ASSERT_TRUE(out.Add(Page(0, "a")).ok());
    ASSERT_TRUE(out.Add(Page(1, "b")).ok());
  }
  EXPECT_THAT(Names(), ElementsAre("part-00000.jsonl"));
}

TEST_F(ResultDirectoryTest, AnotherJobsResultIsKept) {
  ResultDirectory first(path_, RowFormat::kJson);
  ASSERT_TRUE(first.Begin(Done()).ok());
  ASSERT_TRUE(first.Finish().ok());
  v1::JobStatus other = Done();
  other.set_job_id(8);
  EXPECT_EQ(ResultDirectory(path_, RowFormat::kJson).Begin(other).code(),
            absl::StatusCode::kFailedPrecondition);
  // The same one is fetched again, and is not there meanwhile.
  EXPECT_TRUE(ResultDirectory(path_, RowFormat::kJson).Begin(Done()).ok());
  EXPECT_TRUE(Names().empty());
}

}  // namespace
}  // namespace kvd::kvctl
