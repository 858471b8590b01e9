// A store never serves, and never commands, as one that it is not: on an empty directory where data
// should be, on an old copy of its directory, beside another process of the same store, or at an
// address that another cluster counts as its own. With real stores.
#include <signal.h>
#include <sys/wait.h>

#include <filesystem>

#include "client/tools/admin/cluster_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

// 0 if the store does not answer.
uint64_t StoreAt(const std::string& address) {
  auto status = client::ClusterClient({}, std::chrono::seconds(1)).StatusOf(address);
  return status.ok() ? status->store_id() : 0;
}

void Copy(const std::string& from, const std::string& to) {
  fs::remove_all(to);
  fs::copy(from, to, fs::copy_options::recursive);
}

class IdentityTest : public testing::Test {
 protected:
  IdentityTest() : cluster_(3), client_(cluster_.Connect(std::chrono::seconds(30))) {
    Write(0, 100);
    // Counts and births are in use from this version on.
    EXPECT_TRUE(MiniCluster::Await([&] {
      for (int n = 1; n <= 3; ++n) {
        auto status =
            client::ClusterClient({}, std::chrono::seconds(1)).StatusOf(cluster_.Address(n));
        if (!status.ok() || status->cluster_version() < 2) return false;
      }
      return true;
    }));
  }
  void Write(int from, int end) {
    for (int i = from; i < end; ++i)
      ASSERT_TRUE(client_->Put("k" + std::to_string(i), std::to_string(i)).ok()) << i;
  }
  void ExpectAllThere(int count) {
    for (int i = 0; i < count; ++i) {
      auto found = client_->Get("k" + std::to_string(i));
      ASSERT_TRUE(found.ok()) << found.status();
      ASSERT_TRUE(found->has_value()) << i;
    }
  }
  // What keeps a store from having both groups whole, with three voters; empty if nothing does.
  std::string Missing() {
    for (int n = 1; n <= 3; ++n) {
      auto status =
          client::ClusterClient({}, std::chrono::seconds(1)).StatusOf(cluster_.Address(n));
      if (!status.ok()) return std::string(status.status().message());
      bool whole = status->groups_size() == 2;
      for (const v1::GroupStatus& group : status->groups()) {
        whole = whole && !group.joint() && !group.rebuilding() && group.replicas_size() == 3;
        for (const auto& replica : group.replicas()) whole = whole && replica.voter();
      }
      if (!whole) return status->ShortDebugString();
    }
    Finished verified = cluster_.Kvctl({"verify"});
    return verified.exit_code == 0 ? "" : verified.output;
  }
  testing::AssertionResult IsWhole() {
    std::string missing;
    bool whole = MiniCluster::Await([&] { return (missing = Missing()).empty(); }, 60);
    return whole ? testing::AssertionSuccess() : testing::AssertionFailure() << missing;
  }

  MiniCluster cluster_;
  std::unique_ptr<Client> client_;
};

// It founded a second cluster under the id, whose controller had the real stores delete their
// replicas.
TEST_F(IdentityTest, AnEmptyDirectoryIsNoClusterThatWasNamed) {
  uint64_t id = client::ClusterClient({}, std::chrono::seconds(1))
                    .StatusOf(cluster_.Address(1))
                    ->cluster_id();
  cluster_.Kill(1);
  std::string empty = cluster_.DataDir(1) + "-unmounted";
  std::vector<std::string> words = {KvdPath(),          "--listen", cluster_.Address(1),
                                    "--data-dir",       empty,      "--cluster-id",
                                    std::to_string(id), "--cores",  "1"};
  Finished refused = RunProgram(words);
  EXPECT_EQ(refused.exit_code, 1);
  EXPECT_THAT(refused.output, HasSubstr("is empty, and --cluster-id " + std::to_string(id)));
  // Said in so many words, it is another cluster all the same.
  words.emplace_back("--bootstrap");
  Finished ended = RunProgram(words, 60);
  EXPECT_EQ(ended.exit_code, 78);
  EXPECT_THAT(ended.output, HasSubstr("which has no other store: exiting"));
  ASSERT_TRUE(cluster_.Start(1)) << cluster_.Log(1);
  ExpectAllThere(100);
  EXPECT_TRUE(IsWhole()) << cluster_.Kvctl({"verify"}).output;
}

// Clients got "no such key" from the new cluster at the old address.
TEST_F(IdentityTest, AFirstStoreThatLostItsDiskDoesNotStayAClusterOfItsOwn) {
  cluster_.Kill(1);
  fs::remove_all(cluster_.DataDir(1));
  cluster_.Launch(1);
  EXPECT_EQ(cluster_.AwaitEnd(1), 78) << cluster_.Log(1);
  EXPECT_THAT(cluster_.Log(1), HasSubstr("which has no other store: exiting"));
  fs::remove_all(cluster_.DataDir(1));
  cluster_.JoinAlways();
  ASSERT_TRUE(cluster_.Start(1)) << cluster_.Log(1);
  ExpectAllThere(100);
  EXPECT_TRUE(IsWhole()) << cluster_.Kvctl({"verify"}).output;
}

// It never caught up, and voted and acknowledged as if it had all that it once had.
TEST_F(IdentityTest, AnOldCopyOfADataDirectoryComesBackAsALostReplica) {
  int n = cluster_.Leader() == 2 ? 3 : 2;
  uint64_t before = StoreAt(cluster_.Address(n));
  cluster_.Terminate(n);
  std::string copy = cluster_.DataDir(n) + "-yesterday";
  Copy(cluster_.DataDir(n), copy);
  ASSERT_TRUE(cluster_.Start(n)) << cluster_.Log(n);
  Write(100, 200);
  ASSERT_TRUE(cluster_.Converged());
  cluster_.Kill(n);
  Copy(copy, cluster_.DataDir(n));
  ASSERT_TRUE(cluster_.Start(n)) << cluster_.Log(n);
  EXPECT_TRUE(MiniCluster::Await(
      [&] {
        uint64_t now = StoreAt(cluster_.Address(n));
        return now != 0 && now != before;
      },
      60))
      << cluster_.Log(n);
  EXPECT_THAT(cluster_.Log(n), HasSubstr("it is an old copy of the store's data"));
  EXPECT_TRUE(IsWhole()) << cluster_.Log(n);
  ExpectAllThere(200);
}

// Both ran, and what one of them had acknowledged was missing at the other.
TEST_F(IdentityTest, OfTwoCopiesThatRunAtOnceOneEnds) {
  int n = cluster_.Leader() == 2 ? 3 : 2;
  cluster_.Terminate(n);
  std::string copy = cluster_.DataDir(n) + "-copy";
  Copy(cluster_.DataDir(n), copy);
  ASSERT_TRUE(cluster_.Start(n)) << cluster_.Log(n);
  Write(100, 120);
  int port = FreePortPair();
  Finished second = RunProgram({KvdPath(), "--listen", "127.0.0.1:" + std::to_string(port),
                                "--data-dir", copy, "--cores", "1", "--join", cluster_.Addresses()},
                               60);
  EXPECT_EQ(second.exit_code, 78);
  EXPECT_THAT(second.output, HasSubstr("is also running as another process"));
  EXPECT_TRUE(cluster_.Running(n));
  ExpectAllThere(120);
  EXPECT_TRUE(IsWhole()) << cluster_.Log(n);
}

// No leader was ever elected, and no log line said why.
TEST_F(IdentityTest, StoresThatHaveAllMovedFindEachOther) {
  for (int n = 1; n <= 3; ++n) cluster_.Terminate(n);
  cluster_.MoveAll();
  for (int n = 1; n <= 3; ++n) cluster_.Launch(n);
  client_ = cluster_.Connect(std::chrono::seconds(30));
  ExpectAllThere(100);
  EXPECT_TRUE(IsWhole()) << cluster_.Log(1);
}

}  // namespace
}  // namespace kvd
