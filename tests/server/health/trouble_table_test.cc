// What is made from the table of troubles agrees with it.
#include "server/health/trouble_table.h"

#include <cstdlib>
#include <fstream>
#include <set>
#include <sstream>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/paths.h"
#include "tests/server/health/alerts.h"

namespace kvd::health {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::SizeIs;

std::vector<std::string> NamesOf(const std::vector<Trouble>& troubles) {
  std::vector<std::string> names;
  names.reserve(troubles.size());
  for (const Trouble& t : troubles) names.push_back(t.name());
  return names;
}

Trouble Of(TroubleKind kind, uint64_t store, uint64_t group = 0) {
  return MakeTrouble(kind, {.store = StoreId(store), .group = GroupId(group)}, "it is so");
}

// The files are written by this test when it runs with KVD_REWRITE=1.
TEST(TroubleTable, IsWhatAlertsAreMadeFrom) {
  for (const auto& [path, text] :
       {std::pair(SourcePath("deploy/prometheus/alerts.yml"), AlertRules()),
        {SourcePath("docs/operations/runbook.md"), Runbook()}}) {
    if (std::getenv("KVD_REWRITE") != nullptr) std::ofstream(path) << text;
    std::ostringstream shipped;
    shipped << std::ifstream(path).rdbuf();
    EXPECT_EQ(shipped.str(), text) << "run health_test with KVD_REWRITE=1";
  }
}

TEST(TroubleTable, SaysWhatEachMeansAndWhatHelps) {
  std::set<std::string_view> names;
  for (const TroubleInfo& info : TroubleTable()) {
    EXPECT_TRUE(names.insert(info.name).second) << info.name;
    EXPECT_GT(info.meaning.size(), 30u) << info.name;
    EXPECT_FALSE(info.command.empty()) << info.name;
    EXPECT_GE(info.severity, Trouble::NOTICE) << info.name;
  }
}

TEST(TroubleTable, CommandsNameTheirSubject) {
  EXPECT_EQ(Of(TroubleKind::kStoreDown, 7).command(), "kvctl store show 7");
  EXPECT_EQ(Of(TroubleKind::kReplicaLags, 7, 3).command(), "kvctl group show 3");
  Trouble stuck = MakeTrouble(TroubleKind::kOperationStuck,
                              {.group = GroupId(3), .operation = OperationId(51)}, "");
  EXPECT_EQ(stuck.command(), "kvctl op show 51");
  EXPECT_THAT(AlertRules(), Not(HasSubstr("{operation}")));
  EXPECT_THAT(AlertRules(), Not(HasSubstr("{store}")));
}

TEST(Summary, HasTheWorstFirstAndEachOnce) {
  auto listed = Summarize({Of(TroubleKind::kUpgradeUnfinished, 0), Of(TroubleKind::kStoreDown, 1),
                           Of(TroubleKind::kGroupWithoutMajority, 0, 2),
                           Of(TroubleKind::kStoreDown, 1), Of(TroubleKind::kStoreDown, 2)});
  EXPECT_THAT(NamesOf(listed), ElementsAre("group-without-majority", "store-down", "store-down",
                                           "upgrade-unfinished"));
}

TEST(Summary, LeavesOutWhatOnlyFollows) {
  auto listed = Summarize({Of(TroubleKind::kGroupWithoutLeader, 0, 2),
                           Of(TroubleKind::kGroupWithoutLeader, 0, 3),
                           Of(TroubleKind::kGroupWithoutMajority, 0, 2),
                           Of(TroubleKind::kReplicaLags, 1, 3), Of(TroubleKind::kReplicaLags, 4, 3),
                           Of(TroubleKind::kStoreUnreachable, 1), Of(TroubleKind::kStoreDown, 1),
                           Of(TroubleKind::kDiskLow, 5), Of(TroubleKind::kDiskCritical, 5)});
  ASSERT_THAT(NamesOf(listed), ElementsAre("group-without-leader", "group-without-majority",
                                           "disk-critical", "replica-lags", "store-down"));
  EXPECT_EQ(listed[0].group_id(), 3u);
  EXPECT_EQ(listed[3].store_id(), 4u);
}

TEST(Summary, SaysOnceThatTheControllerHasNoLeader) {
  auto listed = Summarize({Of(TroubleKind::kGroupWithoutLeader, 0, 1),
                           Of(TroubleKind::kGroupWithoutLeader, 0, 2),
                           Of(TroubleKind::kControllerWithoutLeader, 0)});
  EXPECT_THAT(NamesOf(listed), ElementsAre("group-without-leader", "controller-without-leader"));
}

TEST(Summary, IsShortInALargeCluster) {
  std::vector<Trouble> all;
  for (uint64_t group = 2; group < 10'002; ++group)
    all.push_back(Of(TroubleKind::kGroupWithoutMajority, 0, group));
  auto listed = Summarize(all);
  ASSERT_THAT(listed, SizeIs(kListedMax));
  EXPECT_THAT(listed.back().what(), HasSubstr("; and 9900 more"));
}

TEST(Severity, AnUnfinishedUpgradeIsLessThanAWarning) {
  EXPECT_LT(Of(TroubleKind::kUpgradeUnfinished, 0).severity(), Trouble::WARNING);
  EXPECT_GE(Of(TroubleKind::kStoreDown, 1).severity(), Trouble::WARNING);
}

}  // namespace
}  // namespace kvd::health
