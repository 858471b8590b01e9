// What others see of a job's output and the job of what others write; each kind of output.
#include <atomic>
#include <thread>

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/random.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using testing::HasSubstr;

class JobOutputs : public JobTest {};

// Scans a prefix all the time, each time seeing all of one of the given contents, and never an
// earlier one after a later one.
class Watcher {
 public:
  Watcher(MiniCluster* cluster, std::string prefix, std::vector<Rows> contents)
      : client_(cluster->Connect()),
        prefix_(std::move(prefix)),
        contents_(std::move(contents)),
        thread_([this] { Watch(); }) {}
  ~Watcher() { Stop(); }
  void Stop() {
    stop_ = true;
    if (thread_.joinable()) thread_.join();
  }
  // After Stop.
  const std::string& problem() const { return problem_; }
  size_t seen() const { return seen_; }
  // Thread-safe.
  uint64_t scans() const { return scans_; }
  bool ended() const { return ended_; }

 private:
  void Watch() {
    while (!stop_ && problem_.empty()) {
      problem_ = Scan();
      // Jobs are paced, and would hardly advance beside scans without a pause.
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    ended_ = true;
  }
  // What is wrong with what it saw.
  std::string Scan() {
    auto rows = RowsUnder(client_.get(), prefix_);
    if (!rows.ok()) return std::string(rows.status().message());
    ++scans_;
    for (size_t now = seen_; now < contents_.size(); ++now) {
      if (contents_[now] != *rows) continue;
      seen_ = now;
      return "";
    }
    return absl::StrCat("after content ", seen_, " a scan saw ", rows->size(),
                        " rows that are no content at all, or an earlier one");
  }

  std::unique_ptr<Client> client_;
  const std::string prefix_;
  const std::vector<Rows> contents_;
  std::atomic<bool> stop_{false};
  std::atomic<bool> ended_{false};
  size_t seen_ = 0;
  std::atomic<uint64_t> scans_{0};
  std::string problem_;
  std::thread thread_;
};

TEST_F(JobOutputs, ReadersSeeTheOldRowsOrTheNewOnes) {
  constexpr int kTimes = 4;
  std::vector<Rows> contents = {{}};
  for (int i = 0; i < kTimes; ++i) {
    // Each is another part of the headers: some words are in both, some are not.
    std::string prefix = absl::StrCat("book", i, "/");
    Rows all = HeaderText(prefix, static_cast<size_t>(400'000 * (i + 1)));
    Rows part(std::next(all.begin(), static_cast<long>(all.size()) * i / (i + 1)), all.end());
    Put(part);
    contents.push_back(CountedWords(part));
  }
  std::vector<std::unique_ptr<Watcher>> watchers;
  for (int i = 0; i < 2; ++i)
    watchers.push_back(std::make_unique<Watcher>(&cluster(), "whole/", contents));
  for (int i = 0; i < kTimes; ++i) {
    Run(RecipeOver("word-count", absl::StrCat("book", i, "/"), JobOutput::Replace("whole/")));
    EXPECT_EQ(Under("whole/"), contents[static_cast<size_t>(i + 1)]);
  }
  for (auto& watcher : watchers) {
    uint64_t scans = watcher->scans();
    EXPECT_TRUE(
        MiniCluster::Await([&] { return watcher->scans() > scans + 1 || watcher->ended(); }));
    watcher->Stop();
    EXPECT_EQ(watcher->problem(), "");
    EXPECT_EQ(watcher->seen(), contents.size() - 1);
  }
}

// Writes go on all the while; none of them is in the output but those that the instant has.
TEST_F(JobOutputs, InputIsReadAsOfOneInstant) {
  Put(HeaderText("moving/", 1 << 20));
  std::atomic<int> written{0};
  auto client = cluster().Connect(std::chrono::seconds(30));
  std::jthread writer([&](const std::stop_token& stop) {
    for (int i = 0; !stop.stop_requested(); ++i) {
      std::string key = absl::StrCat("moving/", 1'000'000 + i % 100);
      auto put = client->Put(key, absl::StrCat("intruder", i));
      ASSERT_TRUE(put.ok()) << put.status();
      ++written;
    }
  });
  ASSERT_TRUE(MiniCluster::Await([&] { return written > 200; }));
  JobSpec spec = RecipeOver("word-count", "moving/", JobOutput::Replace("instant/"));
  spec.map = SlowWords(5'000'000);
  int before = written;
  JobStatus job = Run(spec);
  EXPECT_GT(written, before) << "the job met no writes";
  writer.request_stop();
  writer.join();
  ReadOptions then;
  then.consistency = Consistency::kSnapshot;
  then.timestamp = job.input_timestamp;
  auto input = RowsUnder(client.get(), "moving/", then);
  ASSERT_TRUE(input.ok()) << input.status();
  EXPECT_EQ(Under("instant/"), CountedWords(*input));
}

TEST_F(JobOutputs, ReplaceLeavesNothingOfWhatWasThere) {
  Put({{"in/a", "x y"}, {"before/b", "y z"}, {"replaced", "neighbour"}});
  Run(RecipeOver("word-count", "before/", JobOutput::Replace("replaced/")));
  EXPECT_EQ(Under("replaced/"), (Rows{{"y", "1"}, {"z", "1"}}));
  Run(RecipeOver("word-count", "in/", JobOutput::Replace("replaced/")));
  EXPECT_EQ(Under("replaced"), (Rows{{"", "neighbour"}, {"/x", "1"}, {"/y", "1"}}));
}

TEST_F(JobOutputs, MergeKeepsWhatTheJobDoesNotWrite) {
  Put({{"in/a", "x y"}, {"merged/y", "old"}, {"merged/z", "old"}});
  Run(RecipeOver("word-count", "in/", JobOutput::Merge("merged/")));
  EXPECT_EQ(Under("merged/"), (Rows{{"x", "1"}, {"y", "1"}, {"z", "old"}}));
}

TEST_F(JobOutputs, FilesAndInlineHaveTheSameRows) {
  Rows text = HeaderText("some/", 100'000);
  Put(text);
  const Rows expected = CountedWords(text);
  for (auto kind : {JobOutput::Kind::kJsonLines, JobOutput::Kind::kCsv, JobOutput::Kind::kInline}) {
    JobStatus job = Run(RecipeOver("word-count", "some/", JobOutput{kind, ""}));
    auto rows = ResultOf(&jobs(), job.id);
    ASSERT_TRUE(rows.ok()) << rows.status();
    EXPECT_EQ(rows->size(), expected.size());
    EXPECT_EQ(Rows(rows->begin(), rows->end()), expected);
  }
}

TEST_F(JobOutputs, InlineThatIsTooLargeIsKeptInFiles) {
  Rows text = HeaderText("large/", 3 << 20);
  Put(text);
  JobStatus job = Run(RecipeOver("copy", "large/", JobOutput()));
  EXPECT_EQ(job.spec.output.kind, JobOutput::Kind::kJsonLines);
  EXPECT_THAT(job.reason, HasSubstr("1048576 B, the limit of INLINE"));
  auto rows = ResultOf(&jobs(), job.id);
  ASSERT_TRUE(rows.ok()) << rows.status();
  EXPECT_EQ(Rows(rows->begin(), rows->end()), text);
}

TEST_F(JobOutputs, KeysAndValuesOfAnyBytes) {
  const std::string in("\x00\xff in", 5);
  const std::string out("\xff\x00 out", 6);
  Random random(7);
  auto bytes = [&random](size_t size) {
    std::string text(size, '\0');
    for (char& c : text) c = static_cast<char>(random.Next());
    return text;
  };
  Rows rows = {{"", ""}, {std::string(1, '\0'), "zero"}, {"\xff\xff", "last"}};
  for (int i = 0; i < 500; ++i) rows[bytes(1 + random.Below(60))] = bytes(random.Below(2'000));
  Rows input;
  for (const auto& [key, value] : rows) input[in + key] = value;
  Put(input);
  Run(RecipeOver("copy", in, JobOutput::Replace(out)));
  EXPECT_EQ(Under(out), input);
  // Through both sides of the shuffle, and a process.
  JobSpec spec = RecipeOver("copy", in, JobOutput::Replace(out + "2"));
  spec.map = JobCode::Lua("function map(key, value) emit(key, value) end");
  spec.reduce =
      JobCode::Lua("function reduce(key, values) for value in values do emit(key, value) end end");
  Run(spec);
  EXPECT_EQ(Under(out + "2"), input);
}

TEST_F(JobOutputs, AValueOfEightMebibytes) {
  Random random(8);
  std::string value(8 << 20, '\0');
  for (char& c : value) c = static_cast<char>(random.Next());
  auto put = client().Put("huge/row", value);
  ASSERT_TRUE(put.ok()) << put.status();
  JobSpec spec = RecipeOver("copy", "huge/", JobOutput::Replace("huger/"));
  Run(spec);
  EXPECT_TRUE(Under("huger/")["huge/row"] == value);
  // A batch of records for a process is far smaller.
  spec.map = JobCode::Lua("function map(key, value) emit(key, value .. '!') end");
  spec.limits.memory_bytes = 256 << 20;
  JobStatus longer = Await(Submit(spec));
  EXPECT_EQ(longer.state, JobState::kFailed);
  EXPECT_THAT(longer.reason, HasSubstr("the emitted value is longer than 8 MiB"));
  spec.map = JobCode::Lua("function map(key, value) emit(key, value:sub(2)) end");
  Run(spec);
  EXPECT_TRUE(Under("huger/")["huge/row"] == value.substr(1));
}

TEST_F(JobOutputs, AKeyHasOneRow) {
  Put({{"twice/a", "x"}, {"twice/b", "y"}, {"twice/c", "z"}, {"twice/d", "w"}, {"first/a", "old"}});
  Run(RecipeOver("word-count", "first/", JobOutput::Replace("two/")));
  JobSpec spec = RecipeOver("copy", "twice/", JobOutput::Replace("two/"));
  spec.reducers = 2;
  // Of each partition one row, all with one key.
  spec.partition = JobCode::Lua("function partition(key, n) return key:byte(-1) % n end");
  spec.reduce =
      JobCode::Lua("function reduce(key, values) end  function reduce_finish() emit('all', 1) end");
  JobStatus job = Await(Submit(spec));
  EXPECT_EQ(job.state, JobState::kFailed);
  EXPECT_THAT(job.reason, HasSubstr("an output in keys has one row for each key"));
  EXPECT_EQ(Under("two/"), (Rows{{"old", "1"}}));
}

}  // namespace
}  // namespace kvd
