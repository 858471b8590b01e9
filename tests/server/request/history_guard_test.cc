#include "server/request/watch/history_guard.h"

#include "gtest/gtest.h"
#include "proto/types/history_error.h"

namespace kvd::watch {
namespace {

constexpr uint64_t kNonce = 77;

Timestamp Second(uint64_t n) { return TimestampFromMillis(n * 1'000); }

// Created at 10 s. The marks from 50 s to 60 s are missing. With `forked`, the writes to [m, p)
// between 70 s and 80 s are lost, which the mark at 81 s has recorded.
service::HistoryView HistoryWith(bool forked) {
  internal::v1::HistoryRecord record;
  record.set_nonce(kNonce);
  record.set_created(Second(10).value());
  for (auto [first, last] : {std::pair(10, 50), std::pair(60, forked ? 81 : 65)}) {
    auto* era = record.add_eras();
    era->set_first(Second(first).value());
    era->set_last(Second(last).value());
  }
  if (!forked) return service::HistoryView(record);
  internal::v1::HistoryFork* fork = record.add_forks();
  fork->set_kept(Second(70).value());
  fork->set_resumed(Second(80).value());
  fork->set_mark(Second(81).value());
  fork->add_ranges()->set_start("m");
  fork->mutable_ranges(0)->set_end("p");
  return service::HistoryView(record);
}

v1::WatchRequest WatchOf(const std::string& prefix, uint64_t second, HistoryName name = {}) {
  v1::WatchRequest request;
  request.mutable_range()->set_start(prefix);
  request.mutable_range()->set_end(PrefixEnd(prefix));
  if (second != 0) request.set_resume(Encode(ChangePoint::After(Second(second)), name));
  return request;
}

bool Continues(const v1::WatchRequest& request) {
  absl::Status status = HistoryGuard(request).Check(HistoryWith(/*forked=*/true));
  EXPECT_TRUE(status.ok() || absl::IsOutOfRange(status)) << status;
  return status.ok();
}

TEST(HistoryGuard, ATokenKeepsItsPositionAndName) {
  ChangePoint point{Second(3), "key"};
  HistoryName name{kNonce, Second(2)};
  EXPECT_EQ(DecodeChangePoint(Encode(point, name)), point);
  EXPECT_EQ(DecodeHistoryName(Encode(point, name)), name);
  EXPECT_EQ(DecodeHistoryName(Encode(point)), HistoryName());
}

TEST(HistoryGuard, RefusesAnotherClusterAndALostMark) {
  EXPECT_TRUE(Continues(WatchOf("a", 55, {kNonce, Second(50)})));
  EXPECT_FALSE(Continues(WatchOf("a", 55, {kNonce + 1, Second(50)})));
  EXPECT_FALSE(Continues(WatchOf("a", 55, {kNonce, Second(54)})));
  EXPECT_TRUE(Continues(WatchOf("a", 99, {kNonce, Second(98)}))) << "from a newer copy";
}

TEST(HistoryGuard, AForkAffectsOnlyItsRangesAndLaterPositions) {
  EXPECT_FALSE(Continues(WatchOf("n", 75, {kNonce, Second(65)})));
  EXPECT_FALSE(Continues(WatchOf("n", 90, {kNonce, Second(65)})));
  EXPECT_TRUE(Continues(WatchOf("n", 70, {kNonce, Second(65)})));
  EXPECT_TRUE(Continues(WatchOf("a", 75, {kNonce, Second(65)})));
  EXPECT_TRUE(Continues(WatchOf("n", 75, {kNonce, Second(81)}))) << "it has read the new branch";
}

TEST(HistoryGuard, AnUnnamedPositionIsRefusedBeforeTheCreationAndInALostInterval) {
  EXPECT_FALSE(Continues(WatchOf("a", 9)));
  EXPECT_FALSE(Continues(WatchOf("n", 75)));
  for (uint64_t second : {10, 55, 70, 80}) EXPECT_TRUE(Continues(WatchOf("n", second))) << second;
  service::HistoryView history = HistoryWith(/*forked=*/false);
  EXPECT_TRUE(history.CheckTimestamp({}, Timestamp(1)).ok()) << "the beginning of the history";
  EXPECT_EQ(OldestRetained(history.CheckTimestamp({}, Second(9))), Second(10));
}

TEST(HistoryGuard, ARunningWatchEndsWhenItsStoreLearnsOfAFork) {
  for (auto [start, continues] : {std::pair(66, false), std::pair(80, true)}) {
    HistoryGuard guard(WatchOf("n", 0));
    ASSERT_TRUE(
        guard.Advance(HistoryWith(/*forked=*/false), ChangePoint::After(Second(start))).ok());
    EXPECT_EQ(guard.Advance(HistoryWith(/*forked=*/true), ChangePoint::After(Second(85))).ok(),
              continues);
  }
}

TEST(HistoryGuard, AStoreWithoutACopyDoesNotRenameAToken) {
  HistoryName foreign{kNonce + 1, Second(50)};
  HistoryGuard guard(WatchOf("a", 55, foreign));
  EXPECT_TRUE(guard.Advance(service::HistoryView(), ChangePoint::After(Second(90))).ok());
  EXPECT_EQ(guard.name(), foreign);
  EXPECT_FALSE(guard.Check(HistoryWith(/*forked=*/false)).ok());
}

TEST(HistoryGuard, ChecksSnapshotReadsAndRangeConditions) {
  service::HistoryView history = HistoryWith(/*forked=*/true);
  RequestItem read;
  read.mutable_multi_get()->mutable_read()->set_timestamp(Second(75).value());
  read.mutable_multi_get()->add_keys("a");
  EXPECT_TRUE(history.CheckRequest(read).ok());
  read.mutable_multi_get()->add_keys("n");
  EXPECT_FALSE(history.CheckRequest(read).ok());
  RequestItem write;
  write.mutable_put()->add_conditions()->mutable_unchanged()->set_since(Second(75).value());
  EXPECT_FALSE(history.CheckRequest(write).ok());
}

}  // namespace
}  // namespace kvd::watch
