// The groups of named etcd keyspaces, and the spreading of busy ones.
#include "shardctrler/scheduler/busy_keyspaces.h"
#include "shardctrler/scheduler/leaders.h"
#include "tests/shardctrler/loaded_cluster.h"

namespace kvd::shardctrler {
namespace {

class KeyspaceTest : public LoadedCluster {
 protected:
  using Action = KeyspaceChange::Action;

  static Command Change(Action action, const KeyspaceSpec& spec) {
    return {.kind = CommandKind::kKeyspace, .keyspace = {action, spec}};
  }
  void MakeBusy(GroupId group) {
    ShardId shard = *state().shards().Of(group).begin();
    load_.Note(shard, ShardReport{.epoch = state().shards().Find(shard)->second.epoch,
                                  .group = group,
                                  .writes = 1'000});
  }
};

TEST_F(KeyspaceTest, ADeletedKeyspaceKeepsItsGroupUntilItIsReleased) {
  Grow(3);
  size_t groups = state().groups().size();
  for (const char* name : {"a", "a-b", "a1"}) Do(Change(Action::kCreate, {name}));
  Settle();
  KeyspaceSpec live = state().FindKeyspace("a")->spec;
  EXPECT_FALSE(controller_.Apply(Change(Action::kRelease, live)).ok());
  EXPECT_FALSE(other_.Apply(Change(Action::kRelease, live)).ok());
  Do(Change(Action::kDelete, {"a"}));
  Settle();
  EXPECT_EQ(state().groups().size(), groups + 3);
  Do(Change(Action::kRelease, state().FindKeyspace("a")->spec));
  Settle();
  EXPECT_EQ(state().FindKeyspace("a"), nullptr);
  EXPECT_EQ(state().groups().size(), groups + 2);
}

TEST_F(KeyspaceTest, AKeyspaceBeginsWithAMajorityOfItsReplicas) {
  Grow(3);
  view_.silence[StoreId(2)] = view_.silence[StoreId(3)] = std::chrono::seconds(20);
  Do(Change(Action::kCreate, {"a"}));
  Settle();
  EXPECT_FALSE(state().FindKeyspace("a")->group);
  view_.silence.erase(StoreId(2));
  Settle();
  ASSERT_TRUE(state().FindKeyspace("a")->group);
  EXPECT_GE(state().FindGroup(state().FindKeyspace("a")->group)->replicas.size(), 2u);
  view_.silence.clear();
  Settle();
  EXPECT_EQ(state().FindGroup(state().FindKeyspace("a")->group)->replicas.size(), 3u);
}

TEST_F(KeyspaceTest, BusyKeyspacesSpreadAmongIdleOnes) {
  Grow(6);
  for (const auto& [id, store] : state().stores()) load_.Note(id, StoreReport());
  for (int i = 0; i < 24; ++i) Do(Change(Action::kCreate, {absl::StrCat("k", i)}));
  Settle();
  std::vector<GroupId> busy;
  for (GroupId id : state().group_table().On(StoreId(1))) {
    if (state().etcd_groups().contains(id) && busy.size() < 6) busy.push_back(id);
  }
  for (GroupId id : busy) MakeBusy(id);
  BusyReplicaBalancer balancer;
  EXPECT_FALSE(balancer.Next(state(), view_, MonotonicTime())) << "a short burst moves nothing";
  for (int minute = 1; minute < 30; ++minute) {
    if (auto move = balancer.Next(state(), view_, MonotonicTime(std::chrono::minutes(minute))))
      Do(OpenCommand(*move));
    Settle();
  }
  for (const auto& [id, group] : state().groups()) load_.NoteTransfer(id, group.replicas[0].store);
  for (int round = 0; round < 30; ++round) {
    for (const Transfer& t : SpreadLeaders(state(), view_, 8)) load_.NoteTransfer(t.group, t.to);
  }
  EXPECT_TRUE(SpreadLeaders(state(), view_, 8).empty());
  std::map<StoreId, int> replicas;
  std::set<StoreId> leaders;
  for (GroupId id : busy) {
    leaders.insert(load_.LeaderOf(id));
    for (const Replica& r : state().FindGroup(id)->replicas) ++replicas[r.store];
  }
  EXPECT_EQ(leaders.size(), 6u);
  for (auto [store, count] : replicas) EXPECT_EQ(count, 3) << store.value();
}

}  // namespace
}  // namespace kvd::shardctrler
