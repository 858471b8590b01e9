// The output of a job that is published in several groups, step by step, and who reads meanwhile.
#include <utility>

#include "gtest/gtest.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/group/state/output_codec.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

// At the group's leader.
OutputAnswer Do(ScenarioWorld& world, GroupId group, const OutputStep& step) {
  internal::v1::StoreRequest request;
  request.mutable_output_step()->set_group_id(group.value());
  request.mutable_output_step()->set_step(shard::Encode(step));
  auto answer = world.Tell(*world.Leader(group), request);
  EXPECT_TRUE(answer.ok()) << ToString(step.kind) << ": " << answer.status();
  if (!answer.ok()) return {};
  return *shard::DecodeOutputAnswer(answer->output_step().answer());
}

// Opened, staged with one row, and prepared: since when.
Timestamp Prepare(ScenarioWorld& world, GroupId group, const std::string& key, OutputStep step) {
  step.kind = OutputStepKind::kOpen;
  step.token = Do(world, group, step).token;
  step.kind = OutputStepKind::kStage;
  shard::AppendOutputRow(&step.rows, {key, 1, ValueChecksum(key, "new"), "new"});
  Do(world, group, step);
  step.kind = OutputStepKind::kPrepare;
  step.rows.clear();
  return Do(world, group, step).prepared;
}

// Of a get at the group's leader, once there is one.
std::shared_ptr<std::optional<client::ResponseItem>> Ask(ScenarioWorld& world, GroupId group,
                                                         const std::string& key) {
  auto answer = std::make_shared<std::optional<client::ResponseItem>>();
  client::RequestItem item;
  item.mutable_get()->set_key(key);
  NodeStore& leader = *world.Leader(group);
  leader.process().loop->Post([&leader, item, answer] {
    leader.node().dispatcher().Execute(
        item, [answer](client::ResponseItem got) { *answer = std::move(got); });
  });
  return answer;
}

// The group was prepared before the other one and has logged nothing since: its clock is below the
// time from which the output counts. As of when it began, a read would see what was there before,
// after others have seen the output elsewhere.
TEST(Output, AReadThatHasWaitedSeesWhatOthersHaveSeen) {
  ScenarioWorld world(Layout{.seed = 1});
  ASSERT_TRUE(world.asker().Put("l", "old").ok());
  ASSERT_TRUE(world.asker().Put("n", "old").ok());
  GroupId early = world.OwnerOf("l"), late = world.OwnerOf("n");
  ASSERT_NE(early, late);
  OutputStep step;
  step.owner = {Timestamp(uint64_t{1} << 40), 1};
  step.range = {"l", "o"};
  Timestamp prepared = Prepare(world, early, "l", step);
  world.Elapse(milliseconds(50));
  step.at = Prepare(world, late, "n", step);
  ASSERT_GT(step.at, prepared);
  step.kind = OutputStepKind::kCommit;
  Do(world, late, step);
  EXPECT_EQ(world.asker().Get("n").value_or("none"), "new");

  ASSERT_LT(world.Leader(early)->node().groups().Find(early)->group->meta().clock, step.at);
  auto answer = Ask(world, early, "l");
  world.Elapse(milliseconds(100));
  EXPECT_FALSE(answer->has_value()) << "whether it counts is not known there yet";
  Do(world, early, step);
  ASSERT_TRUE(world.Await([&] { return answer->has_value(); }));
  EXPECT_EQ((*answer)->get().version().value(), "new");

  step.kind = OutputStepKind::kResolve;
  for (GroupId group : {early, late})
    EXPECT_TRUE(world.Await([&] { return Do(world, group, step).done; }));
  world.Finish();
}

}  // namespace
}  // namespace kvd::sim
