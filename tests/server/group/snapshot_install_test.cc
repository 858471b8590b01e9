// A group whose snapshot could not be taken in: it goes on only if it still has the state of
// before.
#include <deque>
#include <optional>

#include "gtest/gtest.h"
#include "server/group/data_group.h"
#include "tests/inline_loop.h"
#include "tests/install_snapshot.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::shard {
namespace {

constexpr GroupId kGroup{1};
constexpr ReplicaId kSender{1};
constexpr ReplicaId kReceiver{2};

// Fails to take anything in, before or after the range was emptied.
class FailingEngine : public storage::MemoryEngine {
 public:
  explicit FailingEngine(bool empties) : empties_(empties) {}
  absl::Status MakeWay(storage::Staging* staging) override {
    return empties_ ? MemoryEngine::MakeWay(staging) : absl::InternalError("nothing was removed");
  }
  absl::Status Ingest(std::unique_ptr<storage::Staging>) override {
    return absl::InternalError("the ingest failed");
  }

 private:
  const bool empties_;
};

class SnapshotInstallTest : public testing::TestWithParam<bool> {};

TEST_P(SnapshotInstallTest, AFailureThatEmptiedTheStateEndsTheGroup) {
  storage::MemoryEngine source;
  auto from = DataGroup::Open(&source, kGroup, DataGroupOptions());
  ASSERT_TRUE(from.ok() && (*from)->Wipe(kSender).ok());
  FailingEngine target(GetParam());
  auto to = DataGroup::Open(&target, kGroup, DataGroupOptions());
  ASSERT_TRUE(to.ok() && (*to)->Wipe(kReceiver).ok());
  int ended = 0;
  (*to)->on_fatal = [&](const absl::Status&) { ++ended; };
  auto reader = (*from)->TakeSnapshot();
  auto stage = (*to)->StageSnapshot();
  ASSERT_TRUE(reader.ok() && stage.ok());
  auto chunk = (*reader)->Read(0);
  ASSERT_TRUE(chunk.ok() && chunk->last && AddNow(**stage, chunk->data).ok());
  EXPECT_FALSE(InstallNow(**to, *std::move(stage), (*reader)->meta(), kReceiver).ok());
  EXPECT_EQ(ended, GetParam() ? 1 : 0);
  EXPECT_EQ((*to)->TakeSnapshot().ok(), !GetParam());
}

INSTANTIATE_TEST_SUITE_P(Failures, SnapshotInstallTest, testing::Bool(),
                         [](const auto& info) { return info.param ? "StateGone" : "StateThere"; });

// Does its jobs' slices when it is told to.
class HandWorker : public Worker {
 public:
  void Run(std::unique_ptr<Job> job) override { jobs_.push_back(std::move(job)); }
  // False: there was nothing to do.
  bool Step() {
    if (jobs_.empty()) return false;
    if (!jobs_.front()->Step()) jobs_.pop_front();
    return true;
  }

 private:
  std::deque<std::unique_ptr<Job>> jobs_;
};

// A state that is on its way into a group, with a worker that has not begun.
class SlowInstallation : public testing::Test {
 protected:
  SlowInstallation() {
    auto from = DataGroup::Open(&source_, kGroup, DataGroupOptions());
    EXPECT_TRUE(from.ok() && (*from)->Wipe(kSender).ok());
    DataGroupOptions options;
    options.snapshot_installer = &worker_;
    auto opened = DataGroup::Open(&target_, kGroup, options);
    EXPECT_TRUE(opened.ok() && (*opened)->Wipe(kReceiver).ok());
    to_ = *std::move(opened);
    to_->Attach(&loop_, nullptr, nullptr, nullptr, nullptr, nullptr);
    auto reader = (*from)->TakeSnapshot();
    auto stage = to_->StageSnapshot();
    EXPECT_TRUE(reader.ok() && stage.ok());
    EXPECT_TRUE(AddNow(**stage, (*reader)->Read(0)->data).ok());
    version_ = to_->state_version();
    to_->InstallSnapshot(*std::move(stage), (*reader)->meta(), kReceiver,
                         [this](absl::Status status) { installed_ = std::move(status); });
  }

  storage::MemoryEngine source_;
  storage::MemoryEngine target_;
  InlineLoop loop_;
  HandWorker worker_;
  std::unique_ptr<DataGroup> to_;
  uint64_t version_ = 0;
  std::optional<absl::Status> installed_;
};

TEST_F(SlowInstallation, NothingIsReadUntilItIsOver) {
  EXPECT_NE(to_->state_version(), version_) << "who reads the old state must find out";
  while (!installed_.has_value()) {
    EXPECT_TRUE(to_->installing());
    EXPECT_EQ(to_->Freeze(), nullptr);
    EXPECT_EQ(to_->empty_ranges(), nullptr);
    EXPECT_FALSE(to_->TakeSnapshot().ok());
    ASSERT_TRUE(worker_.Step());
  }
  EXPECT_TRUE(installed_->ok()) << *installed_;
  EXPECT_FALSE(to_->installing());
  EXPECT_NE(to_->Freeze(), nullptr);
  EXPECT_TRUE(to_->TakeSnapshot().ok());
}

// Until then another replica of the group may not begin here.
TEST_F(SlowInstallation, ItsEndIsToldEvenIfTheGroupIsGone) {
  ASSERT_TRUE(worker_.Step());
  to_.reset();
  EXPECT_FALSE(installed_.has_value());
  while (worker_.Step()) {
  }
  EXPECT_TRUE(installed_.has_value() && !installed_->ok());
}

}  // namespace
}  // namespace kvd::shard
