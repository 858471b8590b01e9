// Writes over several groups, step by step.
#include "gtest/gtest.h"
#include "tests/sim/scenarios/scenario_world.h"

namespace kvd::sim {
namespace {

using std::chrono::seconds;

v1::MultiGetResponse Read(ScenarioWorld& world, const std::string& key, uint64_t at) {
  client::RequestItem item;
  item.mutable_multi_get()->add_keys(key);
  item.mutable_multi_get()->set_tell_unchanged(true);
  item.mutable_multi_get()->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  item.mutable_multi_get()->mutable_read()->set_timestamp(at);
  auto answer = world.asker().Ask(std::move(item), seconds(5));
  EXPECT_TRUE(answer.ok()) << answer.status();
  return answer.ok() ? answer->multi_get() : v1::MultiGetResponse();
}

// Of two groups' keys, at the store that coordinates it.
void Write(
    ScenarioWorld& world, const std::string& value, const std::function<void()>& done = [] {}) {
  client::RequestItem write;
  for (const char* key : {"a", "p"}) {
    v1::BatchOperation* op = write.mutable_batch()->add_operations();
    op->set_key(key);
    op->mutable_put()->set_value(value);
  }
  NodeStore* coordinator = world.Leader(world.OwnerOf("a"));
  coordinator->process().loop->Post([coordinator, write, done] {
    coordinator->node().dispatcher().Execute(write, [done](const auto&) { done(); });
  });
}

// If two readers got their turns together, one of their commits would fail.
TEST(Turns, AConditionalWriteEndsOneTurn) {
  ScenarioWorld world(Layout{});
  Read(world, "a", 0);
  client::RequestItem read, write;
  read.mutable_multi_get()->add_keys("a");
  read.mutable_multi_get()->set_turn_key("a");
  write.mutable_put()->set_key("a");
  write.mutable_put()->add_conditions()->set_key("a");
  write.mutable_put()->mutable_conditions(0)->set_absent(true);
  std::vector<MonotonicTime> after_write;
  NodeStore* store = world.Leader(world.OwnerOf("a"));
  store->process().loop->Post([&] {
    for (int i = 0; i < 50; ++i) {
      store->node().dispatcher().Execute(read, [&](const auto& response) {
        if (response.multi_get().items(0).found()) after_write.push_back(world.scheduler().now());
      });
    }
    store->node().dispatcher().Execute(write, [](const auto&) {});
  });
  world.Elapse(seconds(2));
  ASSERT_GE(after_write.size(), 2U);
  EXPECT_GT(after_write[1] - after_write[0], milliseconds(5));
  world.Finish();
}

// It may have been written at a time that has passed: the decision is another group's.
TEST(WriteOverGroups, AKeyThatItLocksIsNotToldToBeUnchanged) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    ScenarioWorld world({.seed = seed, .stores = 9, .groups = {{4, 5, 6}, {7, 8, 9}}});
    // The first write finds out who leads the other group.
    Write(world, "1");
    world.Elapse(seconds(1));
    v1::MultiGetResponse before = Read(world, "p", 0);
    EXPECT_GT(before.unchanged_us(), 0u);
    // The group of "p" takes its part, and its vote does not arrive.
    for (uint64_t from : {7, 8, 9}) {
      for (uint64_t to : {4, 5, 6}) world.network().Cut(from, to);
    }
    Write(world, "2");
    world.Elapse(milliseconds(100));
    v1::MultiGetResponse during = Read(world, "p", before.read_timestamp());
    ASSERT_EQ(during.items_size(), 1);
    EXPECT_EQ(during.items(0).version().value(), "1");
    EXPECT_EQ(during.unchanged_us(), 0u);
    world.Finish();
  }
}

TEST(WriteOverGroups, ARetryReportsTheVersionAfterTheWrittenKeyHasMoved) {
  ScenarioWorld world(Layout{});
  world.SplitAt({"b"});
  client::RequestItem write;
  v1::BatchRequest* batch = write.mutable_batch();
  batch->add_conditions()->set_key("a");
  batch->mutable_conditions(0)->set_absent(true);
  batch->add_operations()->set_key("c");
  batch->mutable_operations(0)->mutable_put()->set_value("1");
  v1::Writer* writer = batch->mutable_header()->mutable_writer();
  writer->set_client_id(7);
  writer->set_sequence(1);
  writer->set_token(Read(world, "a", 0).read_timestamp());
  auto attempt = [&] {
    writer->set_attempt(writer->attempt() + 1);
    std::optional<uint64_t> version;
    NodeStore* store = world.Leader(world.OwnerOf("a"));
    store->process().loop->Post([&] {
      store->node().dispatcher().Execute(
          write, [&](const auto& response) { version = response.batch().version(); });
    });
    EXPECT_TRUE(world.Await([&] { return version.has_value(); }));
    return version.value_or(0);
  };
  uint64_t first = attempt();
  ASSERT_NE(first, 0U);
  shardctrler::Operation move;
  move.kind = shardctrler::OperationKind::kMove;
  move.shard = world.ShardAt("c");
  move.to = world.OwnerOf("p");
  ASSERT_TRUE(world.Carry(move));
  world.Settle();
  EXPECT_EQ(attempt(), first);
}

// Some of them always hold locks, which pin what they have read.
TEST(WriteOverGroups, HistoryIsForgottenThoughOneFollowsTheOther) {
  ScenarioWorld world({.stores = 9, .groups = {{4, 5, 6}, {7, 8, 9}}, .retention = seconds(2)});
  int written = 0;
  bool ends = false;
  std::function<void()> next = [&] {
    ++written;
    if (!ends) Write(world, "x", [&] { world.scheduler().After(Duration(1), next); });
  };
  for (int i = 0; i < 4; ++i) next();
  world.Elapse(seconds(10));
  EXPECT_GT(written, 500);
  for (const char* key : {"a", "p"}) {
    GroupId id = world.OwnerOf(key);
    const shard::DataGroup& group = *world.Leader(id)->node().groups().Find(id)->group;
    EXPECT_GT(MillisOf(group.meta().safe_point) + 4'000, MillisOf(group.meta().clock)) << key;
  }
  ends = true;
  world.Finish();
}

}  // namespace
}  // namespace kvd::sim
