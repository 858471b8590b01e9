// kvctl job against three real stores, as a person uses it.
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using Json = nlohmann::json;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class JobKvctl : public JobTest {
 protected:
  static Finished Job(std::vector<std::string> words, const std::string& input = "") {
    words.insert(words.begin(), "job");
    return cluster().Kvctl(std::move(words), input);
  }
  std::string File(const std::string& name, const std::string& text) {
    std::string path = scratch_.path() + "/" + name;
    std::ofstream(path, std::ios::binary) << text;
    return path;
  }
  // The number that submit prints.
  static std::string Submitted(std::vector<std::string> words) {
    words.insert(words.begin(), "submit");
    Finished submit = Job(std::move(words));
    EXPECT_EQ(submit.exit_code, 0) << submit.output;
    return submit.output.substr(0, submit.output.find('\n'));
  }

  ScratchDirectory scratch_;
};

TEST_F(JobKvctl, RunWritesUnderAPrefix) {
  Rows text = HeaderText("books/", 100'000);
  Put(text);
  Finished run =
      Job({"run", "word-count", "--input", "prefix:books/", "--output", "prefix:words/"});
  EXPECT_EQ(run.exit_code, 0) << run.output;
  EXPECT_THAT(run.output, AllOf(HasSubstr("state       done"), HasSubstr("reduce")));
  EXPECT_EQ(Under("words/"), CountedWords(text));
}

TEST_F(JobKvctl, RunPrintsWhatIsInline) {
  Put({{"few/a", "to be or"}, {"few/b", "not to be"}});
  Finished run = Job({"run", "word-count", "--input", "prefix:few/"});
  EXPECT_EQ(run.exit_code, 0) << run.output;
  for (const char* row : {"be\t2\n", "not\t1\n", "or\t1\n", "to\t2\n"})
    EXPECT_THAT(run.output, HasSubstr(row));
}

TEST_F(JobKvctl, ASpecFromAFileIsWhatTheCommandLineLeavesOfIt) {
  Put({{"few/a", "to be or"}, {"few/b", "not to be"}});
  File("longer.lua",
       "function map(key, value)\n"
       "  for w in value:gmatch('%a+') do if #w > tonumber(params.than) then emit(w, 1) end end\n"
       "end\n");
  std::string spec = File("spec.json", R"({
    "name": "longer words", "aggregator": "SUM", "inputs": [{"prefix": "few/"}],
    "map": {"lua": "@longer.lua", "parameters": {"than": "2"}}})");
  Finished run = Job({"run", "--file", spec});
  EXPECT_EQ(run.exit_code, 0) << run.output;
  EXPECT_THAT(run.output, AllOf(HasSubstr("not\t1\n"), Not(HasSubstr("be\t"))));
  run = Job({"run", "--file", spec, "-p", "than=1"});
  EXPECT_EQ(run.exit_code, 0) << run.output;
  EXPECT_THAT(run.output, AllOf(HasSubstr("not\t1\n"), HasSubstr("be\t2\n")));
  std::string text = File("spec.txt", "recipe: \"word-count\" inputs { prefix: \"few/\" }");
  EXPECT_THAT(Job({"run", "--file", text}).output, HasSubstr("be\t2\n"));
  Finished directory = Job({"run", "--file", scratch_.path()});
  EXPECT_EQ(directory.exit_code, 2) << directory.output;
  EXPECT_THAT(directory.output, HasSubstr("it is a directory"));
}

TEST_F(JobKvctl, AJobThatFailsSaysWhyAndLogsTellMore) {
  Put({{"few/a", "to be or"}, {"few/b", "not to be"}});
  std::string script = File("strict.lua",
                            "function map(key, value)\n"
                            "  print('looks at ' .. key)\n"
                            "  assert(key ~= 'few/b', 'no b, please')\n"
                            "end\n");
  Finished run = Job({"run", "--map", "lua:" + script, "--input", "prefix:few/"});
  EXPECT_EQ(run.exit_code, 1) << run.output;
  EXPECT_THAT(run.output, AllOf(HasSubstr("failed"), HasSubstr("few/b"), HasSubstr("line 3"),
                                HasSubstr("no b, please")));
  Finished all = cluster().Kvctl({"-o", "json", "job", "list", "--limit", "1"});
  ASSERT_EQ(all.exit_code, 0) << all.output;
  Json jobs = Json::parse(all.output, nullptr, false);
  ASSERT_FALSE(jobs.is_discarded()) << all.output;
  std::string id = jobs["jobs"][0]["job_id"];
  Finished logs = Job({"logs", id});
  EXPECT_EQ(logs.exit_code, 0) << logs.output;
  EXPECT_THAT(logs.output, AllOf(HasSubstr("looks at few/a"), HasSubstr("map-0")));
}

TEST_F(JobKvctl, ResultsBecomeFilesThatCanBeImported) {
  Rows text = HeaderText("books/", 100'000);
  Put(text);
  std::string id =
      Submitted({"word-count", "--input", "prefix:books/", "--output", "json", "--reducers", "3"});
  EXPECT_EQ(Job({"watch", id}).exit_code, 0);
  std::string to = scratch_.path() + "/result";
  Finished result = Job({"result", id, "--to", to});
  EXPECT_EQ(result.exit_code, 0) << result.output;
  Json manifest = Json::parse(ReadAll(to + "/manifest.json"), nullptr, false);
  ASSERT_FALSE(manifest.is_discarded());
  const Rows expected = CountedWords(text);
  EXPECT_EQ(manifest["rows"], expected.size());
  ASSERT_EQ(manifest["files"].size(), 3u);
  Rows rows;
  for (const auto& file : manifest["files"]) {
    std::ifstream in(absl::StrCat(to, "/", std::string(file["file"])));
    for (std::string line; std::getline(in, line);) {
      Json row = Json::parse(line);
      if (row.contains("key")) rows[row["key"]] = row["value"];
    }
  }
  // Words that are no UTF-8 are in base64.
  EXPECT_GT(rows.size(), expected.size() * 99 / 100);
  for (const auto& [word, count] : rows) EXPECT_EQ(expected.at(word), count) << word;
}

TEST_F(JobKvctl, ADryRunShowsWhatMapEmitsAndWritesNothing) {
  Put({{"few/a", "to be or"}, {"few/b", "not to be"}});
  Finished tried = Job({"dry-run", "word-count", "--input", "prefix:few/", "--output",
                        "prefix:dry/", "--records", "1"});
  EXPECT_EQ(tried.exit_code, 0) << tried.output;
  EXPECT_THAT(tried.output, AllOf(HasSubstr("few/a ->\tto\t1"), Not(HasSubstr("few/b"))));
  EXPECT_EQ(Under("dry/"), Rows());
  std::string script = File("wrong.lua", "function map(key, value) emit(key, value.x.y) end");
  Finished wrong = Job({"dry-run", "--map", "lua:" + script, "--input", "prefix:few/"});
  EXPECT_EQ(wrong.exit_code, 1) << wrong.output;
  EXPECT_THAT(wrong.output, AllOf(HasSubstr("few/a"), HasSubstr("line 1")));
}

TEST_F(JobKvctl, CancelListAndShow) {
  Put(HeaderText("books/", 300'000));
  std::string script = File("slow.lua", "function map(k, v) for i = 1, 100000000 do k = v end end");
  std::string id = Submitted({"--map", "lua:" + script, "--input", "prefix:books/"});
  EXPECT_THAT(Job({"list", "--open"}).output, AllOf(HasSubstr("slow"), HasSubstr("\n" + id + " ")));
  Finished cancel = Job({"cancel", id, "--reason", "too slow"});
  EXPECT_EQ(cancel.exit_code, 0) << cancel.output;
  EXPECT_EQ(Job({"watch", id}).exit_code, 1);
  EXPECT_THAT(Job({"show", id}).output, AllOf(HasSubstr("cancelled"), HasSubstr("too slow")));
  EXPECT_EQ(Job({"cancel", id}).exit_code, 0) << "whoever missed the answer may ask again";
  Put({{"few/a", "to be or"}});
  std::string done = Submitted({"word-count", "--input", "prefix:few/"});
  EXPECT_EQ(Job({"watch", done}).exit_code, 0);
  Finished late = Job({"cancel", done});
  EXPECT_NE(late.exit_code, 0);
  EXPECT_THAT(late.output, HasSubstr("job " + done));
}

TEST_F(JobKvctl, FunctionsAndSettings) {
  EXPECT_THAT(Job({"functions"}).output,
              AllOf(HasSubstr("word-count"), HasSubstr("grep"), HasSubstr("tester")));
  EXPECT_THAT(Job({"functions", "grep"}).output, HasSubstr("pattern"));
  EXPECT_EQ(Job({"setting", "set", "jobs-at-once", "5"}).exit_code, 0);
  EXPECT_THAT(Job({"setting", "list"}).output, HasSubstr("jobs-at-once"));
  Finished wrong = Job({"setting", "set", "jobs-at-once", "5000"});
  EXPECT_NE(wrong.exit_code, 0);
  EXPECT_THAT(wrong.output, HasSubstr("jobs-at-once 5000 is out of range: 1 to 100"));
  EXPECT_EQ(Job({"setting", "set", "jobs-at-once", "4"}).exit_code, 0);
}

}  // namespace
}  // namespace kvd
