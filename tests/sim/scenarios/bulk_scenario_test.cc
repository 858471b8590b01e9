// Bulk changes over two groups, step by step: failures of the controller and of groups, moves,
// competing changes, and the undo window.
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/types/error.h"
#include "proto/types/own_keys.h"
#include "server/cluster/bulk/bulk_machine.h"
#include "server/group/state/output_codec.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using internal::v1::BulkRecord;
using internal::v1::BulkRequest;
using testing::HasSubstr;
using v1::ChangeResponse;
using ChangeOr = absl::StatusOr<ChangeResponse>;

// Store 1 alone holds the keys below "m", and store 2 the others.
Layout SeparateGroups(Duration retention = std::chrono::minutes(10)) {
  return {.stores = 5, .controllers = {3, 4, 5}, .groups = {{1}, {2}}, .retention = retention};
}

class BulkWorld : public ScenarioWorld {
 public:
  explicit BulkWorld(const Layout& layout = SeparateGroups()) : ScenarioWorld(layout) {
    for (const char* key : {"a", "l", "n"}) KVD_CHECK(asker().Put(key, "old").ok());
  }

  // Replaces the keys from "b" to "x".
  v1::BeginChangeRequest Replacement() {
    v1::BeginChangeRequest begin;
    begin.set_request_id(++request_id_);
    begin.add_ranges()->set_replace(true);
    begin.mutable_ranges(0)->mutable_range()->set_start("b");
    begin.mutable_ranges(0)->mutable_range()->set_end("x");
    return begin;
  }
  ChangeOr BeginChange(const v1::BeginChangeRequest& begin) {
    BulkRequest request;
    *request.mutable_begin() = begin;
    return Call(request);
  }
  ChangeResponse BeginChange() { return BeginChange(Replacement()).value(); }
  // One block, with the value "new" for each key.
  ChangeOr Stage(const ChangeResponse& change, const std::vector<std::string>& keys,
                 uint64_t expires_at_ms = 0) {
    RowBlockBuilder builder;
    for (const std::string& key : keys) builder.Add({key, "new", false, expires_at_ms});
    v1::StageBlocksRequest request;
    request.set_change_id(change.change_id());
    request.set_round(change.round());
    request.add_blocks(builder.Finish());
    return Stage(request);
  }
  ChangeOr Stage(const v1::StageBlocksRequest& request) {
    return Wait([&](const node::BulkDone& done) { CallStageBlocks(store(1), request, done); });
  }
  ChangeOr Commit(const ChangeResponse& change, uint64_t rows) {
    BulkRequest request;
    request.mutable_commit()->set_change_id(change.change_id());
    request.mutable_commit()->set_round(change.round());
    request.mutable_commit()->set_rows(rows);
    return Call(request);
  }

  // The values of "a", "c", "l", "n" and "p".
  std::string Contents() {
    std::string text;
    for (const char* key : {"a", "c", "l", "n", "p"}) {
      auto value = asker().Get(key);
      text += value.ok() ? *value + " " : absl::IsNotFound(value.status()) ? "- " : "error ";
    }
    return text;
  }
  const node::BulkMachine& machine() {
    KVD_CHECK(Await([this] { return state() != nullptr; }));
    return *Leader()->node().groups().Find(shardctrler::kControllerGroup)->bulk;
  }
  bool AwaitChange(const ChangeResponse& change, BulkRecord::Phase phase) {
    return Await([&] { return machine().Find(change.change_id())->phase() == phase; });
  }
  const shard::DataGroup& GroupOf(const std::string& key) {
    return *Leader(OwnerOf(key))->node().groups().Find(OwnerOf(key))->group;
  }

 private:
  ChangeOr Call(const BulkRequest& request) {
    return Wait([&](const node::BulkDone& done) { CallBulk(store(1), request, done); });
  }
  ChangeOr Wait(const std::function<void(const node::BulkDone&)>& call) {
    std::optional<ChangeOr> result;
    call([&result](const auto& response) {
      result = response.ok() ? ChangeOr(response->change()) : ChangeOr(response.status());
    });
    KVD_CHECK(Await([&] { return result.has_value(); }));
    return *result;
  }

  uint64_t request_id_ = 0;
};

constexpr char kBeforeChange[] = "old - old old - ";
constexpr char kAfterChange[] = "old new - - new ";

TEST(BulkChange, CutsABlockBetweenGroupsAndIgnoresARepeatedCall) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  EXPECT_EQ(world.Contents(), kBeforeChange);
  ChangeResponse committed = world.Commit(change, 2).value();
  EXPECT_EQ(committed.state(), ChangeResponse::COMMITTED);
  EXPECT_EQ(committed.undo_seconds(), 3600U);
  EXPECT_EQ(world.Commit(change, 2)->committed(), committed.committed());
  EXPECT_EQ(world.Contents(), kAfterChange);
  world.Finish();
}

TEST(BulkChange, StagesStepsThatOvertakeEachOther) {
  constexpr int kSteps = 8;
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  world.network().faults.delay_max = milliseconds(30);
  world.network().faults.late_chance = 0.3;
  world.network().faults.late_max = milliseconds(100);
  v1::StageBlocksRequest request;
  request.set_change_id(change.change_id());
  request.set_round(change.round());
  Random random(1);
  std::string value(200 << 10, '\0');
  for (char& byte : value) byte = static_cast<char>(random.Next());
  for (int i = 0; i < kSteps; ++i) {
    RowBlockBuilder builder;
    builder.Add({"p" + std::to_string(i), value});
    request.add_blocks(builder.Finish());
  }
  ASSERT_TRUE(world.Stage(request).ok());
  world.Heal();
  EXPECT_EQ(world.Commit(change, kSteps).value().state(), ChangeResponse::COMMITTED);
  for (int i = 0; i < kSteps; ++i)
    EXPECT_TRUE(world.asker().Get("p" + std::to_string(i)).value_or("") == value) << i;
  world.Finish();
}

TEST(BulkChange, RefusesBadRequests) {
  BulkWorld world;
  v1::BeginChangeRequest begin = world.Replacement();
  *begin.add_ranges() = begin.ranges(0);
  EXPECT_THAT(world.BeginChange(begin).status().ToString(), HasSubstr("ranges[1]: start"));
  begin = world.Replacement();
  begin.mutable_ranges(0)->mutable_range()->set_start(OwnKeysStart());
  EXPECT_THAT(world.BeginChange(begin).status().ToString(), HasSubstr("reserved"));
  begin = world.Replacement();
  begin.set_expected_bytes(SimDisk::kBytes * 2);
  EXPECT_EQ(ReasonOf(world.BeginChange(begin).status()), ErrorReason::kDiskFull);

  ChangeResponse change = world.BeginChange();
  EXPECT_TRUE(absl::IsAborted(world.BeginChange(world.Replacement()).status()));
  EXPECT_THAT(world.Stage(change, {"c", "y"}).status().ToString(), HasSubstr("outside the ranges"));
  ASSERT_TRUE(world.Stage(change, {"d"}).ok());
  ASSERT_TRUE(world.Stage(change, {"c"}).ok());
  EXPECT_THAT(world.Commit(change, 2)->reason(), HasSubstr("rows is 2, but 1 rows are staged"));
  EXPECT_EQ(world.Contents(), kBeforeChange);
  world.Finish();
}

TEST(BulkChange, TheNextLeaderFinishesADecidedChange) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  BulkRequest request;
  request.mutable_commit()->set_change_id(change.change_id());
  request.mutable_commit()->set_round(1);
  request.mutable_commit()->set_rows(2);
  CallBulk(world.store(1), request, [](const auto&) {});
  ASSERT_TRUE(world.AwaitChange(change, BulkRecord::DECIDED));
  world.Crash({world.Leader()->id().value(), 2});
  world.StartAll();
  ASSERT_TRUE(world.AwaitChange(change, BulkRecord::COMMITTED));
  EXPECT_EQ(world.Contents(), kAfterChange);
  world.Finish();
}

TEST(BulkChange, TheNextLeaderDiscardsAnAbandonedChange) {
  BulkWorld world;
  v1::BeginChangeRequest begin = world.Replacement();
  begin.set_timeout_ms(2000);
  begin.set_exclusive(true);
  ChangeResponse change = world.BeginChange(begin).value();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  EXPECT_FALSE(world.asker().Put("l", "blocked", milliseconds(300)).ok());
  world.Crash({world.Leader()->id().value()});
  ASSERT_TRUE(world.AwaitChange(change, BulkRecord::CANCELLED));
  EXPECT_TRUE(world.asker().Put("l", "old").ok());
  EXPECT_EQ(world.Contents(), kBeforeChange);
  world.StartAll();
  world.Finish();
}

TEST(BulkChange, AnUnreachableGroupDoesNotKeepTheOtherLocked) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  world.Crash({2});
  EXPECT_EQ(world.Commit(change, 0)->state(), ChangeResponse::COMMITTING);
  EXPECT_EQ(world.asker().Get("l").value_or("error"), "old");
  EXPECT_TRUE(world.asker().Put("c", "late").ok());
  world.StartAll();
  ASSERT_TRUE(world.AwaitChange(change, BulkRecord::COMMITTED));
  EXPECT_EQ(world.Contents(), "old - - - - ");
  world.Finish();
}

TEST(BulkChange, StagedRowsSurviveAGroupThatIsDownAtTheCommit) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  world.Crash({2});
  EXPECT_EQ(world.Commit(change, 2)->state(), ChangeResponse::COMMITTING);
  EXPECT_FALSE(world.GroupOf("l").meta().outputs.locks());
  world.Elapse(std::chrono::seconds(10));
  world.StartAll();
  ASSERT_TRUE(world.AwaitChange(change, BulkRecord::COMMITTED));
  EXPECT_EQ(world.Contents(), kAfterChange);
  world.Finish();
}

TEST(BulkChange, ARangeDeleteMovesWithItsShard) {
  BulkWorld world;
  ASSERT_EQ(world.Commit(world.BeginChange(), 0)->state(), ChangeResponse::COMMITTED);
  ASSERT_TRUE(
      world.Carry(shardctrler::MoveOf(world.ShardAt("n").value(), world.OwnerOf("l").value())));
  EXPECT_EQ(world.Contents(), "old - - - - ");
  world.Finish();
}

// Sends a step of a job that was submitted after the change, for the keys from "c" to "d".
absl::Status SendStepOfNewerJob(BulkWorld& world, const ChangeResponse& change,
                                OutputStepKind kind) {
  OutputStep step;
  step.kind = kind;
  step.owner = {Timestamp(change.opened() + 1), 1};
  step.range = {"c", "d"};
  internal::v1::StoreRequest request;
  request.mutable_output_step()->set_group_id(world.OwnerOf("c").value());
  request.mutable_output_step()->set_step(shard::Encode(step));
  return world.Tell(world.store(1), request).status();
}

TEST(BulkChange, ANewerJobDisplacesIt) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(SendStepOfNewerJob(world, change, OutputStepKind::kOpen).ok());
  EXPECT_THAT(world.Stage(change, {"c"})->reason(), HasSubstr("job 1 was submitted after"));
  ASSERT_TRUE(SendStepOfNewerJob(world, change, OutputStepKind::kDiscard).ok());
  world.Finish();
}

TEST(BulkChange, LostRowsStartANewRoundInAllGroups) {
  BulkWorld world;
  ChangeResponse first = world.BeginChange();
  ASSERT_TRUE(world.Stage(first, {"l", "n"}).ok());
  ASSERT_TRUE(SendStepOfNewerJob(world, first, OutputStepKind::kOpen).ok());
  ASSERT_TRUE(SendStepOfNewerJob(world, first, OutputStepKind::kDiscard).ok());
  ChangeResponse second = world.Commit(first, 2).value();
  ASSERT_EQ(second.state(), ChangeResponse::STAGING);
  ASSERT_EQ(second.round(), 2U);
  EXPECT_GT(second.opened(), first.opened());
  EXPECT_EQ(world.Stage(first, {"q"})->round(), 2U);
  EXPECT_EQ(world.Commit(first, 0)->state(), ChangeResponse::STAGING);
  ASSERT_TRUE(world.Stage(second, {"c", "p"}).ok());
  ASSERT_EQ(world.Commit(second, 2)->state(), ChangeResponse::COMMITTED);
  EXPECT_EQ(world.Contents(), kAfterChange);
  world.Finish();
}

TEST(BulkChange, ARecoveredControllerCancelsIt) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  world.Do(shardctrler::RecoverCommand({}));
  EXPECT_THAT(world.Commit(change, 2)->reason(), HasSubstr("the controller was recovered"));
  EXPECT_EQ(world.Contents(), kBeforeChange);
  world.Finish();
}

// The test sends the steps of a leader whose log entries were then lost.
TEST(BulkChange, ARecoveredControllerFindsALostDecision) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  const BulkRecord record = *world.machine().Find(change.change_id());
  Timestamp decided;
  auto send = [&](OutputStepKind kind, const node::BulkPart& part) {
    OutputStep step = node::BulkStep(kind, record, part);
    step.token = Timestamp(part.token());
    step.at = decided;
    internal::v1::StoreRequest request;
    request.mutable_output_step()->set_group_id(part.group_id());
    request.mutable_output_step()->set_step(shard::Encode(step));
    auto response = world.Tell(*world.Leader(GroupId(part.group_id())), request).value();
    return shard::DecodeOutputAnswer(response.output_step().answer()).value_or(OutputAnswer());
  };
  for (const node::BulkPart& part : record.parts())
    decided = std::max(decided, send(OutputStepKind::kPrepare, part).prepared);
  send(OutputStepKind::kCommit, record.parts(0));
  world.Do(shardctrler::RecoverCommand({}));
  EXPECT_EQ(world.Commit(change, 2)->committed(), decided.value());
  EXPECT_EQ(world.Contents(), kAfterChange);
  world.Finish();
}

TEST(BulkChange, RowsExpire) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}, MillisOf(Timestamp(change.opened())) + 8000).ok());
  ASSERT_EQ(world.Commit(change, 2)->state(), ChangeResponse::COMMITTED);
  EXPECT_EQ(world.Contents(), kAfterChange);
  world.Elapse(std::chrono::seconds(15));
  EXPECT_EQ(world.Contents(), "old - - - - ");
  world.Finish();
}

TEST(BulkChange, IsAnOperationThatAnOperatorCanCancel) {
  BulkWorld world;
  ChangeResponse change = world.BeginChange();
  ASSERT_TRUE(world.Stage(change, {"c", "p"}).ok());
  world.Elapse(milliseconds(100));
  internal::v1::StoreRequest list;
  list.mutable_list_operations();
  auto listed = world.Tell(*world.Leader(), list).value().list_operations();
  ASSERT_EQ(listed.operations_size(), 1);
  EXPECT_EQ(listed.operations(0).phase(), "staging");
  EXPECT_EQ(listed.operations(0).staged_rows(), 2U);
  internal::v1::StoreRequest cancel;
  cancel.mutable_cancel()->set_operation_id(listed.operations(0).operation_id());
  ASSERT_TRUE(world.Tell(*world.Leader(), cancel).ok());
  EXPECT_EQ(world.Commit(change, 2)->reason(), "cancelled by an operator");
  EXPECT_EQ(world.Tell(*world.Leader(), list)->list_operations().operations_size(), 0);
  list.mutable_list_operations()->set_operation_id(change.change_id());
  EXPECT_EQ(world.Tell(*world.Leader(), list)->list_operations().operations(0).phase(),
            "cancelled");
  world.Finish();
}

TEST(BulkChange, KeepsHistoryForTheUndoWindow) {
  BulkWorld world(SeparateGroups(milliseconds(2000)));
  world.Do(shardctrler::SetCommand("undo-window-s", 20));
  Timestamp committed(world.Commit(world.BeginChange(), 0)->committed());
  auto write_for = [&world](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      ASSERT_TRUE(world.asker().Put("a", "old").ok());
      world.Elapse(std::chrono::seconds(1));
    }
  };
  write_for(15);
  EXPECT_LT(world.GroupOf("l").meta().safe_point, committed);
  write_for(15);
  EXPECT_GT(world.GroupOf("l").meta().safe_point, committed);
  world.Finish();
}

TEST(BulkChange, KeepsABoundedNumberOfRecords) {
  BulkWorld world({.stores = 1, .controllers = {1}, .groups = {{1}}, .cuts = {}});
  for (size_t i = 0; i < node::BulkMachine::kCleanMax + 10; ++i)
    ASSERT_EQ(world.Commit(world.BeginChange(), 0)->state(), ChangeResponse::COMMITTED);
  world.Crash({1});
  world.StartAll();
  EXPECT_EQ(world.machine().changes().size(), node::BulkMachine::kCleanMax);
  EXPECT_EQ(world.machine().undo().intervals_size(), 1);
  world.Finish();
}

}  // namespace
}  // namespace kvd::sim
