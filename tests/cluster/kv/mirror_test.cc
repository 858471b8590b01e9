#include "kvd/mirror.h"

#include <filesystem>

#include "client/lib/kv/client_impl.h"
#include "gtest/gtest.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

class WatcherWithLostHistory : public Watcher {
 public:
  absl::StatusOr<Changes> Next(std::chrono::milliseconds /*wait*/) override {
    return absl::OutOfRangeError("the history is gone");
  }
};

// Its first watch misses a change, and fails.
class ClientWithLostHistory : public client::ClientImpl {
 public:
  explicit ClientWithLostHistory(const std::string& address)
      : ClientImpl({.addresses = {address}, .deadline = std::chrono::minutes(1)}, Security()) {}

  std::unique_ptr<Watcher> Watch(const WatchOptions& options, Watcher::Seen seen) override {
    if (watches_++ > 0) return ClientImpl::Watch(options, seen);
    EXPECT_TRUE(Batch({Operation::Delete("p/old"), Operation::Put("p/new", "1")}, {}, {}).ok());
    return std::make_unique<WatcherWithLostHistory>();
  }

 private:
  int watches_ = 0;
};

TEST(Mirrors, ReloadAfterLostHistoryAndOutlastAnOutage) {
  MiniCluster cluster(1);
  ClientWithLostHistory client(cluster.Address(1));
  ASSERT_TRUE(client.Put("p/old", "1", {}).ok());
  auto mirror = Mirror::Open(&client, "p/").value();
  ASSERT_TRUE(MiniCluster::Await([&] { return mirror->Get("p/new").value().has_value(); }, 60));
  EXPECT_FALSE(mirror->Get("p/old").value().has_value());

  cluster.Kill(1);
  EXPECT_TRUE(MiniCluster::Await([&] { return mirror->staleness() > std::chrono::seconds(1); }));
  EXPECT_EQ(mirror->Items().value().size(), 1u);
  ASSERT_TRUE(cluster.Start(1));
  uint64_t version = client.Put("p/new", "2", {}).value().version;
  ASSERT_EQ(mirror->WaitFor(version, std::chrono::minutes(1)), absl::OkStatus());
  EXPECT_EQ(mirror->Items().value().at("p/new").bytes, "2");
}

TEST(Mirrors, RefuseAnotherClusterAtTheSameAddress) {
  MiniCluster cluster(1);
  auto reader = cluster.Connect(std::chrono::minutes(1));
  auto mirror = Mirror::Open(reader.get(), "p/").value();
  uint64_t version = cluster.Connect()->Put("p/key", "1").value().version;
  ASSERT_EQ(mirror->WaitFor(version, std::chrono::minutes(1)), absl::OkStatus());
  cluster.Kill(1);
  std::filesystem::remove_all(cluster.DataDir(1));
  cluster.LaunchWith(1, {"--bootstrap", "--cores", "1"});
  absl::Status ended = mirror->WaitFor(UINT64_MAX, std::chrono::minutes(1));
  EXPECT_TRUE(absl::IsFailedPrecondition(ended)) << ended;
  EXPECT_FALSE(reader->Put("p/key", "2").ok());
}

}  // namespace
}  // namespace kvd
