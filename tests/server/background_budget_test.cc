#include "server/node/background_budget.h"

#include "gtest/gtest.h"

namespace kvd::node {
namespace {

constexpr uint64_t kBusyRate = 48 << 20;

TEST(BackgroundBudgetTest, WorkThatRunsAloneGetsEverythingUnlessItOnlyBalances) {
  EXPECT_EQ(DivideBudget(kBusyRate, {.serves_requests = true, .backup = true}).backup, kBusyRate);
  EXPECT_EQ(DivideBudget(kBusyRate, {.serves_requests = true, .balance = true}).balance,
            kBusyRate / 2);
  EXPECT_EQ(DivideBudget(kBusyRate, {.repair = true}).repair, 16 * kBusyRate);
  EXPECT_FALSE(DivideBudget(kBusyRate, {.backup = true, .balance = true}).throttles_jobs);
}

TEST(BackgroundBudgetTest, ConcurrentWorkSharesOneRateByUrgency) {
  BackgroundBudget budget = DivideBudget(
      kBusyRate, {.serves_requests = true, .repair = true, .backup = true, .balance = true});
  EXPECT_LE(budget.repair + budget.backup + budget.balance, kBusyRate);
  EXPECT_GT(budget.repair, kBusyRate * 3 / 4);
  EXPECT_GT(budget.backup, budget.balance);
  EXPECT_TRUE(budget.throttles_jobs);
}

TEST(BackgroundBudgetTest, CompactionsComeFirstButNothingStarves) {
  EXPECT_EQ(DivideBudget(kBusyRate, {.compaction_debt = 0.5, .repair = true}).repair,
            kBusyRate / 2);
  BackgroundBudget budget = DivideBudget(kBusyRate, {.compaction_debt = 1});
  EXPECT_EQ(budget.repair, 16U << 20);
  EXPECT_EQ(budget.backup, 4U << 20);
  EXPECT_EQ(budget.balance, 1U << 20);
}

TEST(BackgroundBudget, StoresThatExchangeReplicasDoNotYieldToEachOther) {
  constexpr uint64_t kBusyRate = 48 << 20;
  BackgroundDemand demand{.serves_requests = true, .balance = true, .catching_up = true};
  EXPECT_EQ(DivideBudget(kBusyRate, demand).balance_snapshots, kBusyRate / 2);
  EXPECT_EQ(DivideBudget(kBusyRate, demand).balance, kBusyRate / 17);
  demand.repair = true;
  EXPECT_EQ(DivideBudget(kBusyRate, demand).balance_snapshots, kBusyRate / 17);
}

}  // namespace
}  // namespace kvd::node
