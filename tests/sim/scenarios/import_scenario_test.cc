// Faults while the rows of a moving shard are applied, but are not in the engine yet.
#include "gtest/gtest.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

class BufferedImport : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr int kKeys = 80;
  static constexpr GroupId kTarget{3};

  // Ends when the durable state of store 1 depends on its log for some rows.
  void SetUp() override {
    ASSERT_TRUE(world_.Fill("a", kKeys).ok());
    ASSERT_TRUE(world_.Await(
        [this] { return world_.store(1).node().identity().version == kProgramClusterVersion; }));
    move_ = world_.Begin(shardctrler::MoveOf(world_.ShardAt("a").value(), kTarget.value()));
    ASSERT_TRUE(world_.Await([this] { return !Replica().meta().ingesting.empty(); }));
    for (auto& [id, store] : world_.stores()) ASSERT_TRUE(store->engine().Flush().ok());
  }
  void TearDown() override {
    world_.StartAll();
    EXPECT_EQ(world_.AwaitOperation(move_, kLongMove), outcome_);
    EXPECT_TRUE(world_.ReadFilled("a", kKeys).ok());
    world_.Finish();
    EXPECT_TRUE(Replica().meta().ingesting.empty());
  }
  shard::DataGroup& Replica() { return *world_.store(1).node().groups().Find(kTarget)->group; }
  Index FirstBuffered() { return Replica().meta().ingesting.begin()->first; }

  ScenarioWorld world_{Layout{.seed = GetParam()}};
  OperationId move_;
  shardctrler::Phase outcome_ = shardctrler::Phase::kDone;
};

TEST_P(BufferedImport, TheLogRestoresTheRowsAfterAPowerFailure) {
  EXPECT_EQ(*shard::ReadDurableIndex(world_.store(1).engine(), kTarget), FirstBuffered() - 1);
  world_.Crash({1, 2, 3});
}

TEST_P(BufferedImport, AReplicaWhoseLogLostThemIsRebuilt) {
  Index lost = FirstBuffered();
  world_.Crash({1});
  world_.store(1).DamageLog(kTarget, {lost});
  world_.StartAll();
  EXPECT_TRUE(world_.Await([this] { return world_.store(1).rebuilds() == 1; }));
}

TEST_P(BufferedImport, ASnapshotWaitsForThem) {
  EXPECT_EQ(Replica().TakeSnapshot().status().message(), "a moving shard is being ingested");
  EXPECT_TRUE(world_.Await([this] { return Replica().meta().ingesting.empty(); }));
}

TEST_P(BufferedImport, AVerificationWaitsForThem) {
  shard::Command verify;
  verify.kind = shard::CommandKind::kVerify;
  verify.verification = 1;
  Index index;
  world_.Leader(kTarget)->node().groups().Find(kTarget)->group->Submit(
      verify, [&](const auto& result) { index = result.value().index; });
  ASSERT_TRUE(world_.Await([&] { return index && Replica().meta().applied.index >= index; }));
  EXPECT_TRUE(Replica().meta().ingesting.empty() || FirstBuffered() > index);
}

TEST_P(BufferedImport, AWriteToTheTargetAndTheShardDoesNotWaitForTheCopy) {
  client::RequestItem write;
  for (const char* key : {"p", "b"}) {
    v1::BatchOperation* op = write.mutable_batch()->add_operations();
    op->set_key(key);
    op->mutable_put()->set_value("both");
  }
  auto response = world_.asker().Ask(write, kLongMove);
  ASSERT_TRUE(response.ok() && !response->has_error());
  EXPECT_EQ(Replica().meta().shards.Serving("b"), nullptr);
  EXPECT_EQ(world_.asker().Get("b").value_or(""), "both");
}

TEST_P(BufferedImport, ACancelledMoveLeavesNoRow) {
  world_.Do(AdvanceCommand(move_, shardctrler::Phase::kRunning, shardctrler::Phase::kCancelling));
  outcome_ = shardctrler::Phase::kCancelled;
  world_.Settle();
  world_.Elapse(std::chrono::seconds(15));
  auto [begin, end] = storage::VersionBounds(kTarget, {"a", "b"});
  for (auto& [id, store] : world_.stores())
    EXPECT_EQ(store->engine().ApproximateBytes(begin, end), 0U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, BufferedImport, testing::Range<uint64_t>(1, 7));

}  // namespace
}  // namespace kvd::sim
