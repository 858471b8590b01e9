// What becomes of attempts when something is in their way: cancelled, starved, lost, full,
// restarted.
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/mapreduce/runner/stores.h"

namespace kvd::jobs {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Holds up who passes, until it is opened or the call is cancelled.
class Gate {
 public:
  absl::Status Pass(const std::atomic<bool>& cancelled) {
    std::unique_lock lock(mutex_);
    ++waiting_;
    while (!open_ && !cancelled) changed_.wait_for(lock, std::chrono::milliseconds(2));
    --waiting_;
    return cancelled ? absl::CancelledError("cancelled") : absl::OkStatus();
  }
  void Open() {
    std::lock_guard lock(mutex_);
    open_ = true;
    changed_.notify_all();
  }
  int waiting() {
    std::lock_guard lock(mutex_);
    return waiting_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  int waiting_ = 0;
  bool open_ = false;
};

// Of 256 KiB, at a path, for as long as this lives.
class SmallDisk {
 public:
  explicit SmallDisk(std::string path)
      : path_(std::move(path)),
        mounted_(mount("kvd-test", path_.c_str(), "tmpfs", 0, "size=256k") == 0) {}
  ~SmallDisk() {
    if (mounted_) umount2(path_.c_str(), MNT_DETACH);
  }
  bool mounted() const { return mounted_; }

 private:
  const std::string path_;
  const bool mounted_;
};

class AttemptsTest : public ::testing::Test {
 protected:
  AttemptsTest() {
    for (int i = 0; i < 20'000; ++i) {
      stores_.cluster.rows[absl::StrCat("k", 100'000 + i)] =
          absl::StrCat("value ", i * 7919 % 20'000);
    }
  }

  // A map attempt of a job that sorts, done on store `store`, and the reduce of its one partition.
  Assignment Mapped(int store) {
    JobSpec spec = SpecOf("sort-by-value");
    Assignment map = stores_.MapOf(spec);
    AttemptResult result = stores_.RunOn(store, map);
    EXPECT_EQ(result.outcome, Outcome::kDone) << result.reason;
    return map;
  }
  Assignment ReduceOf(const Assignment& map, int at) {
    Assignment reduce = map;
    reduce.id = {map.id.job, {Phase::kReduce, 0}, ++last_reduce_};
    reduce.sources = {{0, StoreId(static_cast<uint64_t>(at) + 1), map.id.number}};
    return reduce;
  }
  std::string FileOf(int store, const AttemptId& id, const char* suffix) {
    return absl::StrCat(stores_.directory(store), "/jobs/job-", id.job.value(), "/",
                        ToString(id.task).c_str(), ".2.", id.number & 0xffffff, suffix);
  }
  // Names in the job's directory.
  std::vector<std::string> Left(int store, JobId job) {
    std::vector<std::string> names;
    std::error_code ignored;
    std::string directory = absl::StrCat(stores_.directory(store), "/jobs/job-", job.value());
    for (const auto& entry : fs::directory_iterator(directory, ignored)) {
      names.push_back(entry.path().filename());
    }
    return names;
  }

  Stores stores_{2};
  uint64_t last_reduce_ = uint64_t{3} << kAttemptBits;
};

TEST_F(AttemptsTest, CancelledWhileItReads) {
  Gate gate;
  stores_.cluster.before_batch = [&](const std::atomic<bool>& c) { return gate.Pass(c); };
  Assignment map = stores_.MapOf(SpecOf("copy"));
  stores_.Start(0, map);
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return gate.waiting() == 1; }));
  stores_.runner(0).Cancel(map.id);
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return gate.waiting() == 0; }));
  stores_.runner(0).Stop();
  stores_.loop.RunPosted();
  EXPECT_EQ(stores_.finished.count(map.id), 0U);
  EXPECT_THAT(stores_.runner(0).Files(), IsEmpty());
  EXPECT_THAT(Left(0, map.id.job), IsEmpty());
}

TEST_F(AttemptsTest, CancelledWhileItWaitsForTheNetwork) {
  Assignment map = Mapped(0);
  Gate gate;
  stores_.cluster.before_piece = [&](StoreId, uint64_t, const std::atomic<bool>& c) {
    return gate.Pass(c);
  };
  Assignment reduce = ReduceOf(map, 0);
  stores_.Start(1, reduce);
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return gate.waiting() == 1; }));
  stores_.runner(1).Cancel(reduce.id);
  stores_.runner(1).Stop();
  stores_.loop.RunPosted();
  EXPECT_EQ(stores_.finished.count(reduce.id), 0U);
  EXPECT_THAT(Left(1, map.id.job), IsEmpty());
}

// Whose end is on its way to the loop when it is cancelled.
TEST_F(AttemptsTest, CancelledWhenItIsDone) {
  Assignment map = stores_.MapOf(SpecOf("copy"));
  stores_.Start(0, map);
  std::string index = FileOf(0, map.id, ".index");
  auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (stores_.runner(0).Files().empty()) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    std::this_thread::yield();
  }
  EXPECT_TRUE(fs::exists(index));
  stores_.runner(0).Cancel(map.id);
  EXPECT_THAT(stores_.runner(0).Files(), IsEmpty());
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return !fs::exists(index); }));
  stores_.runner(0).Stop();
  stores_.loop.RunPosted();
  EXPECT_EQ(stores_.finished.count(map.id), 0U);
}

TEST_F(AttemptsTest, StopEndsAllThatRuns) {
  Gate gate;
  stores_.cluster.before_batch = [&](const std::atomic<bool>& c) { return gate.Pass(c); };
  for (int i = 0; i < 5; ++i) stores_.Start(0, stores_.MapOf(SpecOf("copy")));
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return gate.waiting() == 2; }));
  stores_.runner(0).Stop();
  EXPECT_EQ(gate.waiting(), 0);
  stores_.loop.RunPosted();
  EXPECT_TRUE(stores_.finished.empty());
}

TEST_F(AttemptsTest, UnderPressureTheOldestOfAJobGoesOn) {
  Gate gate;
  std::mutex mutex;
  std::vector<std::thread::id> batches;  // who read them: each attempt has a thread
  stores_.cluster.before_batch = [&](const std::atomic<bool>& cancelled) {
    {
      std::lock_guard lock(mutex);
      batches.push_back(std::this_thread::get_id());
    }
    return gate.Pass(cancelled);
  };
  Assignment older = stores_.MapOf(SpecOf("copy"));
  Assignment newer = stores_.MapOf(SpecOf("copy"));
  newer.id.job = older.id.job;
  stores_.Start(0, older);
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return gate.waiting() == 1; }));
  stores_.Start(0, newer);
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return gate.waiting() == 2; }));
  stores_.runner(0).SetPressure(1);
  gate.Open();
  EXPECT_EQ(stores_.Await(older.id).outcome, Outcome::kDone);
  EXPECT_EQ(stores_.Await(newer.id).outcome, Outcome::kDone);
  // Both had begun to read; then one read all, and only then the other the rest.
  std::lock_guard lock(mutex);
  size_t half = batches.size() / 2;
  std::vector<std::thread::id> expected = {batches[0], batches[1]};
  expected.insert(expected.end(), half - 1, batches[0]);
  expected.insert(expected.end(), half - 1, batches[1]);
  EXPECT_NE(batches[0], batches[1]);
  EXPECT_GT(half, 10U);
  EXPECT_EQ(batches, expected);
}

TEST_F(AttemptsTest, ReadingGoesOnWhereItWas) {
  int calls = 0;
  stores_.cluster.before_batch = [&](const std::atomic<bool>&) {
    return ++calls % 3 == 0 ? absl::UnavailableError("the shard moves") : absl::OkStatus();
  };
  stores_.cluster.batch_bytes = 100 << 10;
  Assignment map = stores_.MapOf(SpecOf("copy"));
  AttemptResult result = stores_.RunOn(0, map);
  ASSERT_EQ(result.outcome, Outcome::kDone) << result.reason;
  Pairs expected(stores_.cluster.rows.begin(), stores_.cluster.rows.end());
  EXPECT_EQ(stores_.Read(0, map.id), expected);
}

TEST_F(AttemptsTest, AnInputThatCantBeReadIsNotTheJobsFault) {
  stores_.cluster.before_batch = [](const std::atomic<bool>&) {
    return absl::FailedPreconditionError("the timestamp is below the safe point");
  };
  AttemptResult result = stores_.RunOn(0, stores_.MapOf(SpecOf("copy")));
  EXPECT_EQ(result.outcome, Outcome::kFailed);
  EXPECT_FALSE(result.permanent);
  EXPECT_THAT(result.reason, HasSubstr("below the safe point"));
}

TEST_F(AttemptsTest, ProgressIsTold) {
  Assignment map = stores_.MapOf(SpecOf("copy"));
  ASSERT_EQ(stores_.RunOn(0, map).outcome, Outcome::kDone);
  EXPECT_GT(stores_.progress[map.id], 0U);
}

TEST_F(AttemptsTest, LocalFilesThatAreGoneAreToldTogether) {
  Assignment map = Mapped(0);
  Assignment reduce = ReduceOf(map, 0);
  reduce.sources.push_back({1, StoreId(1), 77});
  reduce.sources.push_back({2, StoreId(1), 78});
  AttemptResult result = stores_.RunOn(0, reduce);
  EXPECT_EQ(result.outcome, Outcome::kFetchFailed);
  EXPECT_THAT(result.lost, ElementsAre(LostSource{1, 77, true}, LostSource{2, 78, true}));
  EXPECT_THAT(Left(0, map.id.job).size(), 2U);
}

TEST_F(AttemptsTest, DamagedFilesAreToldHereAndElsewhere) {
  Assignment map = Mapped(0);
  std::string path = FileOf(0, map.id, ".data");
  auto middle = static_cast<std::streamoff>(fs::file_size(path) / 2);
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  file.seekg(middle);
  char byte = static_cast<char>(file.get());
  file.seekp(middle);
  file.put(static_cast<char>(byte ^ 1));
  file.close();
  for (int store : {0, 1}) {
    Assignment reduce = ReduceOf(map, 0);
    AttemptResult result = stores_.RunOn(store, reduce);
    EXPECT_EQ(result.outcome, Outcome::kFetchFailed) << result.reason;
    EXPECT_THAT(result.lost, ElementsAre(LostSource{0, map.id.number, true}));
    EXPECT_THAT(result.reason, HasSubstr("checksum"));
  }
}

TEST_F(AttemptsTest, AStoreThatIsGoneIsNamedAfterSomeSeconds) {
  Assignment map = Mapped(0);
  Assignment reduce = ReduceOf(map, 8);
  AttemptResult result = stores_.RunOn(1, reduce);
  EXPECT_EQ(result.outcome, Outcome::kFetchFailed);
  EXPECT_THAT(result.lost, ElementsAre(LostSource{0, map.id.number, false}));
  EXPECT_THAT(result.reason, HasSubstr("store 9"));
}

TEST_F(AttemptsTest, AStoreThatIsGoneIsNotWaitedForOnceForEachPart) {
  Assignment map = Mapped(0);
  Assignment reduce = ReduceOf(map, 8);
  reduce.sources.resize(60, reduce.sources[0]);
  EXPECT_EQ(stores_.RunOn(1, reduce).outcome, Outcome::kFetchFailed);
  // About 15 for the first part, and one for each of the 16 parts that are prefetched.
  EXPECT_LT(stores_.cluster.pieces, 42);
}

TEST_F(AttemptsTest, PiecesThatFailAreAskedForAgain) {
  Assignment map = Mapped(0);
  AttemptResult here = stores_.RunOn(0, ReduceOf(map, 0));
  ASSERT_EQ(here.outcome, Outcome::kDone) << here.reason;
  std::atomic<int> calls{0};
  stores_.cluster.before_piece = [&](StoreId, uint64_t, const std::atomic<bool>&) {
    return ++calls % 2 == 1 ? absl::UnavailableError("lost") : absl::OkStatus();
  };
  Assignment reduce = ReduceOf(map, 0);
  // So that pieces are of 64 KiB, and the part is more.
  reduce.limits.memory_bytes = 256 << 10;
  AttemptResult there = stores_.RunOn(1, reduce);
  ASSERT_EQ(there.outcome, Outcome::kDone) << there.reason;
  // At least two pieces, each after a failure.
  EXPECT_GE(calls, 4);
  EXPECT_EQ(there.output.hash, here.output.hash);
  EXPECT_EQ(there.output.counters, here.output.counters);
}

TEST_F(AttemptsTest, APartThatIsCutShortOrChangedIsDamaged) {
  Assignment map = Mapped(0);
  for (bool cut : {true, false}) {
    stores_.cluster.on_piece = [&](uint64_t offset, std::string* bytes) {
      if (cut && offset > 0) bytes->clear();
      if (!cut && offset == 0) (*bytes)[40] = static_cast<char>((*bytes)[40] ^ 1);
    };
    Assignment reduce = ReduceOf(map, 0);
    reduce.limits.memory_bytes = 256 << 10;
    AttemptResult result = stores_.RunOn(1, reduce);
    EXPECT_EQ(result.outcome, Outcome::kFetchFailed) << result.reason;
    EXPECT_THAT(result.lost, ElementsAre(LostSource{0, map.id.number, true}));
  }
}

TEST_F(AttemptsTest, ManySourcesAreReadWithinTheMemory) {
  JobSpec spec = SpecOf("sort-by-value");
  JobOutcome few = stores_.Run(spec, 3, 2);
  ASSERT_TRUE(few.ok()) << few.failed.reason;
  spec.limits.memory_bytes = 1 << 20;
  JobOutcome many = stores_.Run(spec, 150, 2);
  ASSERT_TRUE(many.ok()) << many.failed.reason;
  EXPECT_EQ(few.Rows(), many.Rows());
}

TEST_F(AttemptsTest, AfterARestartWholeFilesAreThereAndNothingElse) {
  Assignment map = Mapped(0);
  Assignment other = Mapped(0);
  std::string directory = fs::path(FileOf(0, map.id, "")).parent_path();
  for (const char* name : {"/map-7.2.9.data.tmp", "/map-7.2.9.data", "/map-8.2.9.index", "/junk",
                           "/run-1-1.tmp", "/map-07.2.9.index"}) {
    std::ofstream(directory + name) << "x";
  }
  fs::create_directories(stores_.directory(0) + "/jobs/job-77");
  fs::create_directories(stores_.directory(0) + "/jobs/dry-run-abc");
  std::ofstream(stores_.directory(0) + "/jobs/dry-run-abc/map.data") << "x";
  stores_.Restart(0);
  EXPECT_THAT(stores_.runner(0).Files(), ElementsAre(map.id, other.id));
  EXPECT_EQ(Left(0, map.id.job).size(), 2U);
  EXPECT_FALSE(fs::exists(stores_.directory(0) + "/jobs/job-77"));
  EXPECT_FALSE(fs::exists(stores_.directory(0) + "/jobs/dry-run-abc"));
  EXPECT_EQ(stores_.Read(0, map.id).size(), 20'000U);

  stores_.runner(0).Drop(other.id.job, {other.id});
  stores_.runner(0).Drop(map.id.job, {other.id});
  EXPECT_THAT(stores_.runner(0).Files(), ElementsAre(other.id));
  ASSERT_TRUE(stores_.loop.RunUntil([&] { return !fs::exists(directory); }));
  EXPECT_TRUE(absl::IsNotFound(stores_.runner(0).OpenOutput(map.id).status()));
  EXPECT_TRUE(absl::IsNotFound(stores_.runner(0).ReadPart(map.id, 0, 0, 100).status()));
  EXPECT_EQ(stores_.Read(0, other.id).size(), 20'000U);
}

TEST_F(AttemptsTest, DirectoriesAreNobodyElses) {
  Assignment map = Mapped(0);
  fs::path job = fs::path(FileOf(0, map.id, "")).parent_path();
  for (const fs::path& path : {job, job.parent_path(), job.parent_path() / "logs"}) {
    struct stat info;
    ASSERT_EQ(stat(path.c_str(), &info), 0) << path;
    EXPECT_EQ(info.st_mode & 0777, 0700U) << path;
  }
}

TEST_F(AttemptsTest, SpilledAndEmittedBytesAreLimited) {
  JobSpec spec = SpecOf("sort-by-value");
  spec.limits.memory_bytes = 64 << 10;
  spec.limits.spill_bytes = 100'000;
  AttemptResult result = stores_.RunOn(0, stores_.MapOf(spec));
  EXPECT_EQ(result.outcome, Outcome::kFailed);
  EXPECT_TRUE(result.permanent);
  EXPECT_THAT(result.reason, HasSubstr("spill_bytes is 100000 B"));

  spec.limits.spill_bytes = 0;
  spec.limits.output_bytes = 100'000;
  result = stores_.RunOn(0, stores_.MapOf(spec));
  EXPECT_EQ(result.outcome, Outcome::kFailed);
  EXPECT_TRUE(result.permanent);
  EXPECT_THAT(result.reason, HasSubstr("output_bytes is 100000 B"));
}

TEST_F(AttemptsTest, ARecordThatABuiltInFunctionCantReadIsBad) {
  JobSpec spec = SpecOf("group-by", {{"key", "1"}, {"value", "2"}, {"delimiter", " "}});
  stores_.cluster.rows["k100500"] = "value many";
  Assignment map = stores_.MapOf(spec);
  AttemptResult result = stores_.RunOn(0, map);
  EXPECT_EQ(result.outcome, Outcome::kBadRecord) << result.reason;
  EXPECT_EQ(result.bad.key, "k100500");
  map = stores_.MapOf(spec);
  map.skip = {"k100500"};
  EXPECT_EQ(stores_.RunOn(0, map).outcome, Outcome::kDone);
}

TEST_F(AttemptsTest, WhatIsLeftOfTheDiskIsForOthers) {
  stores_.runner(0).SetDiskRoom(100'000);
  JobSpec spec = SpecOf("sort-by-value");
  spec.limits.memory_bytes = 64 << 10;
  Assignment map = stores_.MapOf(spec);
  AttemptResult result = stores_.RunOn(0, map);
  EXPECT_EQ(result.outcome, Outcome::kFailed);
  EXPECT_FALSE(result.permanent);
  EXPECT_THAT(result.reason, HasSubstr("the disk is nearly full"));
  EXPECT_THAT(Left(0, map.id.job), IsEmpty());
  EXPECT_EQ(stores_.RunOn(0, stores_.MapOf(SpecOf("sizes"))).outcome, Outcome::kDone);
  stores_.runner(0).SetDiskRoom(INT64_MAX);
  EXPECT_EQ(stores_.RunOn(0, stores_.MapOf(spec)).outcome, Outcome::kDone);
}

TEST_F(AttemptsTest, AFullDiskIsAClearReasonAndSomeoneElsesFault) {
  if (geteuid() != 0) GTEST_SKIP() << "needs root, for a small disk";
  std::string jobs = stores_.directory(0) + "/jobs";
  stores_.runner(0).Stop();
  SmallDisk disk(jobs);
  if (!disk.mounted()) GTEST_SKIP() << "can't mount here";
  stores_.Restart(0);
  JobSpec spec = SpecOf("sort-by-value");
  spec.limits.memory_bytes = 64 << 10;
  Assignment map = stores_.MapOf(spec);
  AttemptResult result = stores_.RunOn(0, map);
  EXPECT_EQ(result.outcome, Outcome::kFailed);
  EXPECT_FALSE(result.permanent);
  EXPECT_THAT(result.reason, HasSubstr("No space left on device"));
  EXPECT_THAT(Left(0, map.id.job), IsEmpty());
  // What it had spilled takes no place any more.
  EXPECT_GT(fs::space(jobs).free, 230'000U);
  // Not even for a directory.
  std::ofstream(jobs + "/ballast") << std::string(1 << 20, 'b');
  map = stores_.MapOf(spec);
  result = stores_.RunOn(0, map);
  EXPECT_EQ(result.outcome, Outcome::kFailed);
  EXPECT_FALSE(result.permanent) << result.reason;
  stores_.runner(0).Stop();
}

}  // namespace
}  // namespace kvd::jobs
