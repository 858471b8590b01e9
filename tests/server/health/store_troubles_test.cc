// What a store makes of its own disk, clock and replicas.
#include "server/health/store_troubles.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace kvd::health {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

std::vector<std::string> NamesOf(const StoreView& view) {
  std::vector<std::string> names;
  for (const Trouble& t : TroublesOf(view)) names.push_back(t.name());
  return names;
}

class StoreTroubles : public testing::Test {
 protected:
  StoreTroubles() {
    view_.store = StoreId(3);
    view_.groups.push_back({.group = GroupId(2)});
  }
  StoreView view_;
};

TEST_F(StoreTroubles, NoneWhileAllIsWell) {
  view_.clock_ahead_ms = -499;
  view_.groups[0].leaderless_for = seconds(2);
  view_.groups[0].followers = {{StoreId(1), 5, seconds(29), false},
                               {StoreId(2), 5, seconds(59), true, {}, /*voter=*/false}};
  EXPECT_THAT(NamesOf(view_), IsEmpty());
}

TEST_F(StoreTroubles, APausedDiskAndRepeatedStallsAreReported) {
  view_.sync_wait = milliseconds(2999);
  view_.stalls = {.count = 2, .longest = milliseconds(700), .cause = "disk"};
  EXPECT_THAT(NamesOf(view_), IsEmpty());
  view_.sync_wait = seconds(3);
  view_.stalls.count = 3;
  ASSERT_THAT(NamesOf(view_), ElementsAre("disk-paused", "repeated-stalls"));
  EXPECT_THAT(TroublesOf(view_)[1].what(), HasSubstr("for up to 700 ms (cause: disk)"));
}

TEST_F(StoreTroubles, TheLinesOfTheProbesQuoteNoKeyAndNoUser) {
  view_.damage = "a version of key secret/1 cannot be decoded";
  auto& refusals = view_.refusals.emplace_back();
  refusals.key = "secret/2";
  refusals.cause = "user secret-agent has locked the range";
  const std::vector<Trouble> troubles = TroublesOf(view_);
  ASSERT_EQ(troubles.size(), 2);
  for (const Trouble& trouble : troubles) {
    EXPECT_THAT(trouble.what(), HasSubstr("secret"));
    EXPECT_THAT(TroubleLines({trouble}), HasSubstr(trouble.name()));
    EXPECT_THAT(TroubleLines({trouble}), testing::Not(HasSubstr("secret")));
  }
}

TEST_F(StoreTroubles, AVoterThatCatchesUpIsReportedAtOnceAndALearnerOnlyIfItsCopyRepeats) {
  FollowerView& follower = view_.groups[0].followers.emplace_back();
  follower = {StoreId(1), 5, seconds(1), /*snapshot=*/true};
  EXPECT_THAT(NamesOf(view_), ElementsAre("replica-lags"));
  follower.behind_for = seconds(100);
  follower.copy = {
      .bytes = 1 << 20, .initial_bytes = 3 << 20, .total_bytes = 3 << 20, .elapsed = seconds(99)};
  EXPECT_THAT(TroublesOf(view_).at(0).what(),
              HasSubstr("1 of 3 MiB of snapshot received, about 199 s"));
  follower.voter = false;
  EXPECT_THAT(NamesOf(view_), IsEmpty());
  follower.copy->elapsed = seconds(5);
  EXPECT_THAT(NamesOf(view_), ElementsAre("snapshot-stuck"));
}

TEST_F(StoreTroubles, ALearnerWhoseCopyHasStalledIsReported) {
  raft::CopyProgress copy{.bytes = 2 << 20,
                          .initial_bytes = 3 << 20,
                          .total_bytes = 3 << 20,
                          .elapsed = seconds(99),
                          .stalled_for = seconds(30)};
  view_.groups[0].followers = {
      {StoreId(1), 5, seconds(100), /*snapshot=*/true, copy, /*voter=*/false}};
  EXPECT_THAT(NamesOf(view_), ElementsAre("snapshot-stuck"));
  view_.groups[0].followers[0].snapshot = false;
  EXPECT_THAT(NamesOf(view_), ElementsAre("replica-lags"));
}

TEST_F(StoreTroubles, OfTheDisk) {
  view_.disk = DiskState::kLow;
  view_.disk_free = 90 << 20;
  view_.disk_needed = 100 << 20;
  auto low = TroublesOf(view_);
  ASSERT_EQ(low.size(), 1u);
  EXPECT_EQ(low[0].name(), "disk-low");
  EXPECT_EQ(low[0].store_id(), 3u);
  EXPECT_THAT(low[0].what(), HasSubstr("90 MiB free"));
  view_.disk = DiskState::kCritical;
  EXPECT_THAT(NamesOf(view_), ElementsAre("disk-critical"));
  // Near the mark the state comes and goes every few seconds; the trouble does not.
  view_.disk = DiskState::kOk;
  view_.disk_short_ago = seconds(4);
  EXPECT_THAT(NamesOf(view_), ElementsAre("disk-low"));
}

TEST_F(StoreTroubles, OfTheClockWhicheverWayItIsWrong) {
  view_.clock_ahead_ms = 120'000;
  EXPECT_THAT(TroublesOf(view_)[0].what(), HasSubstr("120000 ms ahead of"));
  view_.clock_ahead_ms = -120'000;
  EXPECT_THAT(TroublesOf(view_)[0].what(), HasSubstr("120000 ms behind"));
}

TEST_F(StoreTroubles, OfReplicas) {
  GroupView& group = view_.groups[0];
  group.leaderless_for = seconds(3);
  EXPECT_THAT(NamesOf(view_), ElementsAre("group-without-leader"));
  group = {.group = GroupId(2), .rebuilding = true};
  EXPECT_THAT(NamesOf(view_), ElementsAre("state-rebuilding"));
  group = {.group = GroupId(2), .unapplied = 8, .unapplied_for = seconds(30)};
  EXPECT_THAT(NamesOf(view_), ElementsAre("replica-lags"));
  group = {.group = GroupId(2)};
  group.followers = {{StoreId(1), 5, seconds(30), false}, {StoreId(2), 5, seconds(90), true}};
  auto behind = TroublesOf(view_);
  ASSERT_EQ(behind.size(), 2u);
  EXPECT_EQ(behind[0].name(), "replica-lags");
  EXPECT_EQ(behind[0].store_id(), 1u);
  EXPECT_EQ(behind[1].name(), "snapshot-stuck");
  EXPECT_THAT(behind[1].what(), HasSubstr("for 90 s"));
}

TEST_F(StoreTroubles, OfDamageAndReplicasSetAside) {
  view_.damage = "block 7 of 000012.sst";
  view_.set_aside = {{GroupId(5), 1'000}};
  auto troubles = TroublesOf(view_);
  ASSERT_EQ(troubles.size(), 2u);
  EXPECT_EQ(troubles[0].name(), "state-damaged");
  EXPECT_EQ(troubles[1].name(), "replica-set-aside");
  EXPECT_THAT(troubles[1].what(), HasSubstr("1970-01-01T00:00:01Z"));
}

}  // namespace
}  // namespace kvd::health
