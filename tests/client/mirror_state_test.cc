#include "client/lib/mirror/mirror_state.h"

#include <thread>

#include "gtest/gtest.h"

namespace kvd::client {
namespace {

TEST(MirrorStates, ATransactionInSeveralResponsesAppearsAtOnce) {
  MirrorState mirror("p/");
  mirror.Reset({{"p/a", Value{"old"}}}, 10);
  mirror.Apply({.changes = {{.key = "p/a", .deleted = true, .version = 20}}, .resolved = 19});
  EXPECT_TRUE(mirror.Get("p/a").value().has_value());
  EXPECT_TRUE(absl::IsDeadlineExceeded(mirror.WaitFor(20, {})));
  mirror.Apply({.changes = {{.key = "p/b", .value = "new", .version = 20}}, .resolved = 20});
  EXPECT_TRUE(mirror.WaitFor(20, {}).ok());
  EXPECT_FALSE(mirror.Get("p/a").value().has_value());
  EXPECT_EQ(mirror.Items().value().at("p/b").bytes, "new");
}

TEST(MirrorStates, AReloadDiscardsUnresolvedChanges) {
  MirrorState mirror("");
  mirror.Apply({.changes = {{.key = "a", .version = 20}}, .resolved = 19});
  mirror.Reset({}, 30);
  mirror.Apply({.resolved = 40});
  EXPECT_TRUE(mirror.Items().value().empty());
}

TEST(MirrorStates, StalenessGrowsEvenIfTheLocalClockIsBehind) {
  MirrorState mirror("");
  mirror.Reset({}, 1);
  EXPECT_GT(mirror.staleness(), std::chrono::hours(1));
  mirror.Reset({}, UINT64_MAX);
  std::this_thread::sleep_for(std::chrono::milliseconds(2));
  EXPECT_GE(mirror.staleness().count(), 2);
}

TEST(MirrorStates, ReadsFailOutsideThePrefixAndAfterAnError) {
  MirrorState mirror("p/");
  EXPECT_TRUE(absl::IsInvalidArgument(mirror.Get("q").status()));
  mirror.Fail(absl::PermissionDeniedError("revoked"));
  EXPECT_TRUE(absl::IsPermissionDenied(mirror.Get("p/a").status()));
  EXPECT_TRUE(absl::IsPermissionDenied(mirror.Items().status()));
  EXPECT_TRUE(absl::IsPermissionDenied(mirror.WaitFor(1, std::chrono::milliseconds::max())));
}

}  // namespace
}  // namespace kvd::client
