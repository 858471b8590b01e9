// Stores and clients reach each other wherever they are: past a proxy of the environment, on other
// continents, at an address that has changed, and whatever wall clocks did meanwhile.
#include <sys/mount.h>

#include <fstream>
#include <set>

#include "absl/strings/str_cat.h"
#include "client/tools/admin/cluster_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvd/client.h"
#include "proto/foundation/base/check.h"
#include "tests/closed_port.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/cluster/nemesis/fault_cluster.h"
#include "tests/cluster/nemesis/sandbox.h"
#include "tests/paths.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;

#define SKIP_WITHOUT_SANDBOX() \
  if (!WhyNoSandbox().empty()) GTEST_SKIP() << WhyNoSandbox()

// Runs the body in a sandbox; what it finds wrong there it says and fails here.
void InSandbox(const std::function<void()>& body) {
  ScratchDirectory scratch;
  std::string log = scratch.path() + "/log";
  int code = WaitForSandbox(StartSandbox(log, [&] {
    body();
    return testing::Test::HasFailure() ? 1 : 0;
  }));
  EXPECT_EQ(code, 0) << ReadAll(log);
}

// Replaced as a whole: it is read at any time.
void Write(const std::string& path, const std::string& text) {
  std::ofstream(path + ".new") << text;
  KVD_CHECK(rename((path + ".new").c_str(), path.c_str()) == 0);
}

std::unique_ptr<Client> ConnectTo(std::vector<std::string> addresses, milliseconds deadline) {
  ClientOptions options;
  options.addresses = std::move(addresses);
  options.deadline = deadline;
  auto client = Client::Connect(options);
  KVD_CHECK(client.ok());
  return *std::move(client);
}

// Three stores never elected a leader, and logged nothing.
TEST(Reach, AProxyOfTheEnvironmentIsNotUsed) {
  ClosedPort nobody;
  for (const char* name : {"http_proxy", "https_proxy", "grpc_proxy"})
    setenv(name, ("http://" + nobody.address()).c_str(), 1);
  {
    MiniCluster cluster(3);
    auto put = cluster.Connect()->Put("k", "v");
    EXPECT_TRUE(put.ok()) << put.status();
    EXPECT_EQ(cluster.Kvctl({"get", "k"}).output, "v");
  }
  for (const char* name : {"http_proxy", "https_proxy", "grpc_proxy"}) unsetenv(name);
}

// The store that founded the cluster leads both groups at first, and soon hands one over. Returns
// the third store once that has happened, or 0 if it does not happen.
int AwaitStoreThatLeadsNothing(const FaultCluster& cluster) {
  client::ClusterClient admin(cluster.Addresses(), seconds(5));
  std::set<uint64_t> leaders;
  auto spread = [&] {
    leaders.clear();
    for (uint64_t group : {1, 2}) {
      auto status = admin.Group(group);
      if (status.ok() && status->leader_store_id() != 0) leaders.insert(status->leader_store_id());
    }
    return leaders.size() == 2;
  };
  if (!Await(spread, 60)) return 0;
  int place = 1;
  while (leaders.contains(cluster.StoreIdOf(place))) ++place;
  return place;
}

// An attempt to connect ended after 100 to 600 ms, before it could succeed.
class FarStores : public testing::TestWithParam<int> {};

TEST_P(FarStores, AreReachedWithinAFewRoundTrips) {
  SKIP_WITHOUT_SANDBOX();
  InSandbox([] {
    ScratchDirectory scratch;
    ClusterSetup setup;
    setup.slow_links = true;
    setup.flags = {"--heartbeat-ms", "500", "--election-timeout-ms", "4000"};
    FaultCluster cluster(scratch.path(), setup);
    ASSERT_TRUE(cluster.StartAll().ok());
    int follower = AwaitStoreThatLeadsNothing(cluster);
    ASSERT_NE(follower, 0);
    // A packet between stores passes two links, there and back.
    milliseconds each(GetParam() / 4);
    for (int n = 1; n <= 3; ++n) cluster.network().slow_link(n)->Set({each, each});
    cluster.Kill(follower);
    auto client = ConnectTo(cluster.Addresses(), seconds(20));
    auto put = client->Put("k", "v");
    EXPECT_TRUE(put.ok()) << put.status();
    ASSERT_TRUE(cluster.Start(follower).ok());
    // Handshakes, a round or two to find out what is missing, and that.
    auto begun = std::chrono::steady_clock::now();
    EXPECT_TRUE(Await(
        [&] {
          auto leader = cluster.StatusOf(cluster.Leader());
          auto own = cluster.StatusOf(follower);
          return leader.ok() && own.ok() && leader->commit_index() != 0 &&
                 own->applied_index() >= leader->commit_index();
        },
        20))
        << ReadAll(cluster.LogPath(follower));
    std::printf("reached after %.1f s\n",
                std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count());
  });
}
INSTANTIATE_TEST_SUITE_P(RoundTripMillis, FarStores, testing::Values(330, 600));

// All connections are gone and stores wait to try again when their wall clocks are set back: they
// waited two minutes longer.
TEST(Reach, AClockThatIsSetBackHoldsUpNoConnection) {
  SKIP_WITHOUT_SANDBOX();
  InSandbox([] {
    ScratchDirectory scratch;
    auto clock = [&](int n) { return absl::StrCat(scratch.path(), "/clock-", n); };
    ClusterSetup setup;
    setup.launcher = [&](int n) {
      return std::vector<std::string>{
          "/usr/bin/env", "LD_PRELOAD=" + BuildPath("tests/cluster/libkvd_wall_clock.so"),
          "WALL_CLOCK_FILE=" + clock(n)};
    };
    for (int n = 1; n <= 3; ++n) Write(clock(n), "0\n");
    FaultCluster cluster(scratch.path(), setup);
    ASSERT_TRUE(cluster.StartAll().ok());
    for (int n = 1; n <= 3; ++n) cluster.network().Reset(n);
    for (int n = 1; n <= 3; ++n) {
      EXPECT_TRUE(Await(
          [&] {
            return ReadAll(cluster.LogPath(n)).find("cannot reach store=") != std::string::npos;
          },
          20))
          << ReadAll(cluster.LogPath(n));
    }
    for (int n = 1; n <= 3; ++n) Write(clock(n), "-120\n");
    cluster.network().HealAll();
    auto put = ConnectTo(cluster.Addresses(), seconds(10))->Put("k", "v");
    EXPECT_TRUE(put.ok()) << put.status();
    EXPECT_TRUE(Await(
        [&] { return ReadAll(cluster.LogPath(1)).find("reached store=") != std::string::npos; },
        10))
        << ReadAll(cluster.LogPath(1));
  });
}

// A store that lives where its name says, as containers do, at another address after its restart.
// It took up to 30 s to be found. The name begins with a digit, which was refused.
TEST(Reach, ANameThatHasMovedIsFound) {
  SKIP_WITHOUT_SANDBOX();
  InSandbox([] {
    ScratchDirectory scratch;
    ASSERT_EQ(RunProgram({"/usr/sbin/ip", "link", "set", "lo", "up"}).exit_code, 0);
    std::string hosts = scratch.path() + "/hosts";
    std::ofstream(hosts) << "127.0.0.1 localhost\n127.0.0.2 7-moves\n";
    ASSERT_EQ(mount(hosts.c_str(), "/etc/hosts", nullptr, MS_BIND, nullptr), 0);
    MiniCluster cluster(std::vector<MiniCluster::Place>{{"7-moves", 7480, ""}});
    const std::vector<std::string> flags = {"--bootstrap", "--insecure", "--cores", "1"};
    cluster.LaunchWith(1, flags);
    auto client = ConnectTo({"7-moves:7480"}, seconds(20));
    EXPECT_TRUE(client->Put("k", "before").ok()) << cluster.Log(1);
    cluster.Kill(1);
    // Looked for in vain: what was found last is the old address.
    EXPECT_FALSE(ConnectTo({"7-moves:7480"}, seconds(1))->Get("k").ok());
    EXPECT_FALSE(client->Get("k", {.deadline = seconds(1)}).ok());
    // In place: the mount is of this file.
    std::ofstream(hosts) << "127.0.0.1 localhost\n127.0.0.3 7-moves\n";
    size_t so_far = cluster.Log(1).size();
    cluster.LaunchWith(1, flags);
    EXPECT_TRUE(Await(
        [&] { return cluster.Log(1).find("serving address=", so_far) != std::string::npos; }, 60));
    auto got = client->Get("k", {.deadline = seconds(10)});
    EXPECT_TRUE(got.ok()) << got.status() << cluster.Log(1);
  });
}

}  // namespace
}  // namespace kvd
