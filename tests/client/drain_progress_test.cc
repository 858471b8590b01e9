// What kvctl reports before a store stops: the progress of its drain, and the obstacles.
#include "client/kvctl/text/cluster/drain_progress.h"

#include "client/kvctl/text/cluster/stop_check.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/types/cluster_identity.h"

namespace kvd::kvctl {
namespace {

using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::IsEmpty;
using Store = v1::RoutingResponse::Store;

class DrainProgressTest : public testing::Test {
 protected:
  DrainProgressTest() {
    for (uint64_t id : {1, 2, 3}) {
      auto* store = stores_.add_stores()->mutable_store();
      store->set_store_id(id);
      store->set_state(id == 1 ? Store::DRAINING : Store::SERVING);
    }
    AddGroup(2, {1, 2, 3});
    AddGroup(3, {2, 3});
    AddGroup(5, {3, 1});
  }
  void AddGroup(uint64_t id, const std::vector<uint64_t>& stores) {
    auto* group = groups_.add_groups()->mutable_group();
    group->set_group_id(id);
    for (uint64_t store : stores) group->add_replicas()->set_store_id(store);
  }
  void Change(uint64_t group, const std::string& trouble) {
    auto* operation = operations_.add_operations();
    operation->set_operation_id(40 + group);
    operation->set_kind("change-replicas");
    operation->set_group_id(group);
    operation->set_trouble(trouble);
  }
  DrainProgress Now() const { return ProgressOf(1, stores_, groups_, operations_); }

  v1::ListStoresResponse stores_;
  v1::ListGroupsResponse groups_;
  v1::ListOperationsResponse operations_;
};

TEST_F(DrainProgressTest, ReplicasThatAreLeftAndWhatHoldsThemUp) {
  Change(3, "that is another store's");
  Change(5, "replica 17 on store 4 has not caught up yet");
  DrainProgress now = Now();
  EXPECT_TRUE(now.drains && now.under_way);
  EXPECT_THAT(now.groups, ElementsAre(2, 5));
  EXPECT_EQ(ProgressText(1, now),
            "store 1: 2 replicas left, of groups 2, 5; operation 45 on group 5: replica 17 on "
            "store 4 has not caught up yet");
}

TEST_F(DrainProgressTest, OnlyAStuckDrainSuggestsForce) {
  EXPECT_EQ(ProgressText(1, Now()), "store 1: 2 replicas left, of groups 2, 5");
  EXPECT_THAT(StuckText(1, Now()),
              testing::AllOf(HasSubstr("of the 2 other serving stores, none can accept them now"),
                             EndsWith("kvctl store drain 1 --force")));
}

TEST_F(DrainProgressTest, AStoreThatServesAgainDoesNotDrain) {
  EXPECT_FALSE(ProgressOf(2, stores_, groups_, operations_).drains);
  EXPECT_FALSE(ProgressOf(9, stores_, groups_, operations_).drains);
  EXPECT_THAT(ProgressOf(9, stores_, groups_, operations_).groups, IsEmpty());
}

TEST(StopCheckTest, ANewReplicaIsNeededIfItsGroupHasLostAVoter) {
  StoreAnswers answers;
  for (uint64_t store : {1, 2, 3, 4}) {
    v1::StatusResponse status;
    status.set_program_cluster_version(kGroupSizeClusterVersion);
    v1::GroupStatus* group = status.add_groups();
    group->set_group_id(2);
    if (store == 1) group->set_role(v1::GroupStatus::LEADER);
    for (uint64_t member : {1, 2, 3, 4}) {
      v1::ReplicaStatus* replica = group->add_replicas();
      replica->set_store_id(member);
      replica->set_voter(member != 4);
    }
    answers[store] = status;
  }
  EXPECT_THAT(ObstaclesToStop(4, answers), testing::IsEmpty());
  answers[3] = absl::UnavailableError("down");
  EXPECT_THAT(
      ObstaclesToStop(4, answers),
      testing::ElementsAre("group 2 is adding a replica on this store; store 3 does not respond"));
}

}  // namespace
}  // namespace kvd::kvctl
