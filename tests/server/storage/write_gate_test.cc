// An ingestion beside a loop that writes to the same engine.
#include <future>
#include <thread>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/grpc/cq_loop.h"
#include "server/storage/layers/layered_engine.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/scratch_directory.h"

namespace kvd::storage {
namespace {

class WriteGateTest : public testing::Test {
 protected:
  ~WriteGateTest() override {
    loop_.Stop();
    thread_.join();
    loop_.Drain(milliseconds(1));
  }

  // Ingests a pair while a task of the loop is in progress. The task ends with `last_step`, which
  // it calls once the gate has closed.
  absl::Status IngestDuringTask(const std::function<void()>& last_step) {
    base_->SetLoops({&loop_});
    std::unique_ptr<Staging> addition = *engine_.NewAddition();
    EXPECT_TRUE(addition->Put("key", "ingested").ok());
    uint64_t generation = engine_.generation();
    std::promise<void> began;
    loop_.Post([&] {
      began.set_value();
      while (!engine_.WouldStall()) std::this_thread::yield();
      last_step();
    });
    began.get_future().wait();
    return engine_.IngestRows(std::move(addition), generation);
  }

  ScratchDirectory directory_;
  std::unique_ptr<RocksEngine> base_ = *RocksEngine::Open(directory_.path() + "/data", {});
  LayeredEngine engine_{base_.get(), GroupId(2)};
  CqLoop loop_{std::make_unique<grpc::CompletionQueue>()};
  std::thread thread_{[this] { loop_.Run(); }};
};

TEST_F(WriteGateTest, AnIngestionFollowsTheWritesOfTheCurrentTask) {
  absl::Status ingested = IngestDuringTask([this] {
    std::unique_ptr<WriteBatch> batch = engine_.NewBatch();
    batch->Put("key", "written");
    EXPECT_TRUE(engine_.Write(*batch).ok());
  });
  EXPECT_TRUE(ingested.ok()) << ingested;
  EXPECT_EQ(*engine_.Get("key"), "ingested");
  EXPECT_FALSE(engine_.WouldStall());
}

TEST_F(WriteGateTest, TheCurrentTaskCancelsAnIngestionWithoutWaitingForIt) {
  absl::Status ingested = IngestDuringTask([this] { engine_.CancelIngestions(); });
  EXPECT_TRUE(absl::IsAborted(ingested)) << ingested;
  EXPECT_EQ(*engine_.Get("key"), std::nullopt);
  EXPECT_FALSE(engine_.WouldStall());
}

}  // namespace
}  // namespace kvd::storage
