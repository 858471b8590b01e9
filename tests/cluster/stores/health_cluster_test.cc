// kvctl health, status and the lists against real stores that are killed: each shows what is, and
// ends with the exit code that says so. The released version showed a dead store and a group
// without a majority as "serving", with their last sizes and loads, and `status` ended with 0.
#include <nlohmann/json.hpp>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

using Json = nlohmann::json;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class Health : public testing::Test {
 protected:
  Health() : cluster_(3) {}

  bool AwaitExit(int code) {
    return MiniCluster::Await([&] { return cluster_.Kvctl({"health"}).exit_code == code; }, 30);
  }
  std::string Healthz(int n) {
    return RunProgram({"/usr/bin/curl", "-s", "http://" + cluster_.HttpAddress(n) + "/healthz"})
        .output;
  }
  // From store n alone.
  Finished Ask(int n, std::vector<std::string> words) {
    words.insert(words.begin(), {KvctlPath(), "--connect", cluster_.Address(n)});
    return RunProgram(words, 60);
  }

  MiniCluster cluster_;
};

TEST_F(Health, OfAWholeClusterIsOneLine) {
  ASSERT_TRUE(AwaitExit(0)) << cluster_.Kvctl({"health"}).output;
  EXPECT_EQ(cluster_.Kvctl({"health"}).output, "healthy\n");
  Json told = Json::parse(cluster_.Kvctl({"-o", "json", "health"}).output);
  EXPECT_EQ(told, Json::parse(R"({"healthy": true, "whole": true, "troubles": []})"));
  EXPECT_EQ(cluster_.Kvctl({"status"}).exit_code, 0);
  // A store looks once a second whether its groups have leaders.
  EXPECT_TRUE(MiniCluster::Await([&] { return Healthz(1) == "serving\n"; }, 5)) << Healthz(1);
}

TEST_F(Health, ADeadStoreAndThenNoMajority) {
  ASSERT_TRUE(AwaitExit(0)) << cluster_.Kvctl({"health"}).output;
  cluster_.Kill(3);
  ASSERT_TRUE(MiniCluster::Await([&] {
    return absl::StrContains(cluster_.Kvctl({"store", "list"}).output, "silent for ");
  }));
  Finished told = Ask(1, {"health"});
  EXPECT_EQ(told.exit_code, 1);
  EXPECT_THAT(told.output, AllOf(StartsWith("1 health problem\n\nWARNING store-down: store 3 at "),
                                 HasSubstr("\n  > kvctl store show 3\n")));
  EXPECT_EQ(Ask(1, {"status"}).exit_code, 1);
  EXPECT_THAT(Ask(1, {"group", "list"}).output, HasSubstr("\n2      serving"));
  Json stores = Json::parse(Ask(1, {"-o", "json", "store", "list"}).output)["stores"];
  EXPECT_THAT(stores[2]["condition"].get<std::string>(), StartsWith("silent for "));
  EXPECT_EQ(stores[2]["leads"], 0);

  // The controller is without a majority as well: the last store tells what it sees by itself.
  cluster_.Kill(2);
  ASSERT_TRUE(MiniCluster::Await(
      [&] { return absl::StrContains(Ask(1, {"health"}).output, "group-without-leader"); }, 30));
  told = Ask(1, {"-o", "json", "health"});
  EXPECT_EQ(told.exit_code, 1);
  Json json = Json::parse(told.output);
  EXPECT_EQ(json["whole"], false);
  EXPECT_EQ(json["troubles"][0]["severity"], "CRITICAL");
  EXPECT_THAT(told.output, HasSubstr("controller-without-leader"));
  EXPECT_NE(Ask(1, {"status"}).exit_code, 0);
  EXPECT_THAT(Healthz(1), AllOf(StartsWith("no leader is known\n"),
                                HasSubstr("critical group-without-leader: ")));

  cluster_.Kill(1);
  EXPECT_EQ(Ask(1, {"--timeout-ms", "500", "health"}).exit_code, 3) << "nobody answers";
  for (int n : {1, 2, 3}) cluster_.Launch(n);
  EXPECT_TRUE(AwaitExit(0)) << cluster_.Kvctl({"health"}).output;
}

// Of five stores the controller keeps its majority while a data group loses its own.
TEST(HealthOfGroups, AGroupWithoutMajorityDoesNotServe) {
  MiniCluster cluster(5);
  ASSERT_EQ(cluster.Kvctl({"put", "key", std::string(5'000, 'x')}).exit_code, 0);
  Json groups = Json::parse(cluster.Kvctl({"-o", "json", "group", "list"}).output)["groups"];
  ASSERT_EQ(groups[1]["group"]["group_id"], "2");
  for (int i : {0, 1}) {
    std::string store = groups[1]["group"]["replicas"][static_cast<size_t>(i)]["store_id"];
    cluster.Kill(std::stoi(store));
  }
  std::string listed;
  ASSERT_TRUE(MiniCluster::Await([&] {
    listed = cluster.Kvctl({"group", "list"}).output;
    return absl::StrContains(listed, "\n2      without a majority");
  })) << listed;
  Finished told = cluster.Kvctl({"health"});
  EXPECT_EQ(told.exit_code, 1);
  EXPECT_THAT(told.output,
              AllOf(HasSubstr("CRITICAL group-without-majority: group 2 is missing 2 of 3"),
                    HasSubstr("\n  > kvctl recover --plan\n")));
  EXPECT_THAT(cluster.Kvctl({"explain", "shard", "--key", "key"}).output,
              AllOf(HasSubstr("group 2 is without a majority"), HasSubstr("are unknown")));
}

// A load that the scheduler does not care about was shown as it was when it was told first, for
// ever.
TEST_F(Health, LoadsFollowWhatIsAsked) {
  auto client = cluster_.Connect();
  auto load = [&] {
    Json groups = Json::parse(cluster_.Kvctl({"-o", "json", "group", "list"}).output)["groups"];
    return groups[1]["load"].get<double>();
  };
  EXPECT_TRUE(MiniCluster::Await([&] {
    for (int i = 0; i < 20; ++i) (void)client->Put("key", "value");
    return load() > 1;
  }));
  EXPECT_TRUE(MiniCluster::Await([&] { return load() < 1; }, 40));
}

}  // namespace
}  // namespace kvd
