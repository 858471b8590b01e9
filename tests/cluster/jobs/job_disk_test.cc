// Jobs on a disk that has little room left.
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "tests/cluster/harness/disk_full_fixture.h"
#include "tests/cluster/jobs/job_fixture.h"

namespace kvd {
namespace {

using testing::HasSubstr;
using testing::Not;

class DiskFullOfJobs : public DiskFull {
 protected:
  void SetUp() override {
    DiskFull::SetUp();
    if (IsSkipped()) return;
    Start(1, 1, 1);
    client_ = cluster_->Connect();
    jobs_ = ConnectJobs(*cluster_);
  }
  void PutValues(int count) {
    for (int i = 0; i < count; ++i) kept_[absl::StrCat("fill/", i)] = RandomValue();
    ASSERT_TRUE(PutRows(client_.get(), kept_).ok());
  }
  JobStatus Run(const JobSpec& spec) {
    auto id = jobs_->Submit(spec);
    EXPECT_TRUE(id.ok()) << id.status();
    if (!id.ok()) return {};
    auto ended = jobs_->Wait(*id, std::chrono::minutes(1));
    EXPECT_TRUE(ended.ok()) << ended.status();
    if (!ended.ok()) return {};
    // Of a job that is done they may be the output.
    EXPECT_TRUE(MiniCluster::Await(
        [&] { return ended->state == JobState::kDone || !HasFilesOf(*cluster_, *id); }));
    return *std::move(ended);
  }

  std::unique_ptr<Client> client_;
  std::unique_ptr<Jobs> jobs_;
};

TEST_F(DiskFullOfJobs, AJobFailsBeforeWritesHaveToStop) {
  // The store frees the log of its input at any time. The job's 48 MiB exceed the 20 MiB to spare
  // by more than the whole log.
  PutValues(4);
  JobSpec copy;
  copy.name = "copies";
  copy.inputs = {JobInput::Prefix("fill/")};
  copy.output = {JobOutput::Kind::kCsv, ""};
  copy.map = JobCode::Lua("function map(k, v) for i = 1, 48 do emit(k .. i, v) end end");
  BallastForGood(1, 100);
  // A compaction of the input can have taken the free space while the ballast was written.
  ASSERT_TRUE(AwaitDiskState(1, 0));
  size_t logged = cluster_->Log(1).size();
  JobStatus job = Run(copy);
  EXPECT_EQ(job.state, JobState::kFailed);
  EXPECT_THAT(job.reason, HasSubstr("the disk is nearly full, the task needs "));
  EXPECT_THAT(cluster_->Log(1).substr(logged), Not(HasSubstr("disk state=")));
  EXPECT_TRUE(client_->Put("more", "data").ok());
  RemoveBallast(1);
  EXPECT_TRUE(MiniCluster::Await([&] { return Run(copy).state == JobState::kDone; }));
  ExpectAllThere(*client_);
}

TEST_F(DiskFullOfJobs, WhatFillsItCanBeCountedButNotPutIntoKeys) {
  PutValues(32);
  BallastForGood(1, 40);
  ASSERT_TRUE(MiniCluster::Await([&] { return cluster_->Metric(1, "kvd_disk_state") >= 1; }, 30));
  JobSpec count = RecipeOver("sizes", "fill/", {});
  JobStatus job = Run(count);
  EXPECT_EQ(job.state, JobState::kDone) << job.reason;
  count.output = JobOutput::Replace("sizes/");
  job = Run(count);
  EXPECT_EQ(job.state, JobState::kFailed);
  EXPECT_THAT(job.reason, HasSubstr("the disk of store 1 is nearly full: "));
  ExpectAllThere(*client_);
}

}  // namespace
}  // namespace kvd
