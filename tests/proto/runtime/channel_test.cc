// The one place where channels are made, and the deadlines of their calls.
#include "proto/foundation/runtime/grpc/channel.h"

#include <grpc/support/time.h>
#include <re2/re2.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/closed_port.h"
#include "tests/paths.h"

namespace kvd {
namespace {

namespace fs = std::filesystem;

// Lines of the programs' and libraries' sources that have `pattern`, but for `except`.
std::vector<std::string> LinesWith(const std::string& pattern, const std::string& except) {
  const RE2 wanted(pattern);
  std::vector<std::string> found;
  int files = 0;
  for (const char* module : {"client", "mapreduce", "proto", "raft", "server", "shardctrler"}) {
    for (const auto& entry : fs::recursive_directory_iterator(SourcePath(module))) {
      std::string name = fs::relative(entry.path(), SourcePath(".")).string();
      bool source = entry.path().extension() == ".cc" || entry.path().extension() == ".h";
      if (!source || name == except) continue;
      ++files;
      std::ifstream in(entry.path());
      for (std::string line; std::getline(in, line);) {
        if (RE2::PartialMatch(line, wanted)) found.push_back(absl::StrCat(name, ": ", line));
      }
    }
  }
  EXPECT_GT(files, 300);
  return found;
}

// One without MakeChannel's arguments would go through a proxy of the environment, and fail to
// connect to another continent, or for 30 s to a name that has moved.
TEST(Channel, NoneIsMadeElsewhere) {
  EXPECT_THAT(LinesWith("Create(Custom|Insecure)?Channel|InsecureChannelCredentials",
                        "proto/foundation/runtime/grpc/channel.cc"),
              testing::IsEmpty());
}

TEST(Channel, NoDeadlineIsOfTheWallClock) {
  EXPECT_THAT(LinesWith("(set_deadline|Shutdown|AsyncNext).*system_clock", ""), testing::IsEmpty());
}

TEST(Channel, ADeadlineOfTheSteadyClockIsGrpcsMonotonicTime) {
  auto now = std::chrono::steady_clock::now();
  gpr_timespec time = grpc::TimePoint<std::chrono::steady_clock::time_point>(now).raw_time();
  EXPECT_EQ(time.clock_type, GPR_CLOCK_MONOTONIC);
  gpr_timespec passed = gpr_time_sub(gpr_now(GPR_CLOCK_MONOTONIC), time);
  EXPECT_GE(gpr_time_to_millis(passed), 0);
  EXPECT_LT(gpr_time_to_millis(passed), 10'000);
  using Time = std::chrono::steady_clock::time_point;
  EXPECT_EQ(gpr_time_cmp(grpc::TimePoint<Time>(Time::max()).raw_time(),
                         gpr_inf_future(GPR_CLOCK_MONOTONIC)),
            0);
}

// Nobody listens: the channel fails, and another one takes its place in time. A call on a failed
// one is told why at once, so it does not wait.
TEST(SteadyChannel, OneThatFailsForLongIsReplaced) {
  ClosedPort nobody;
  SteadyChannel steady(nobody.address());
  MonotonicTime now{std::chrono::seconds(100)};
  std::shared_ptr<grpc::Channel> first = steady.Get(now);
  auto state = first->GetState(true);
  while (state != GRPC_CHANNEL_TRANSIENT_FAILURE) {
    ASSERT_TRUE(first->WaitForStateChange(
        state, std::chrono::steady_clock::now() + std::chrono::seconds(20)));
    state = first->GetState(true);
  }
  EXPECT_EQ(steady.Get(now + kChannelRenewal), first);
  EXPECT_FALSE(steady.WouldWait(now + kChannelRenewal));
  EXPECT_NE(steady.Get(now + kChannelRenewal + milliseconds(1)), first);
}

}  // namespace
}  // namespace kvd
