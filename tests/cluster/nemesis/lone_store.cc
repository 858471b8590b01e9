#include "tests/cluster/nemesis/lone_store.h"

#include <filesystem>

#include "proto/foundation/base/check.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {
namespace {

constexpr int kLoneStartSeconds = 60;

}  // namespace

LoneStore::LoneStore(const std::string& directory, int port)
    : cluster_(std::make_unique<MiniCluster>(
          std::vector<MiniCluster::Place>{{kLoopbackHost, port, directory}})) {}

LoneStore::~LoneStore() = default;

bool LoneStore::Start() {
  std::filesystem::remove(cluster_->LogPath(1));
  cluster_->LaunchWith(1, {"--http-listen", "none", "--write-buffer-mb", "1", "--log-keep-mb", "1",
                           "--election-timeout-ms", "60", "--heartbeat-ms", "20"});
  KVD_CHECK_MSG(MiniCluster::Await([&] { return Ended() || Status().ok(); }, kLoneStartSeconds),
                Log());
  // It may yet meet the damage when it becomes the leader.
  KVD_CHECK_MSG(
      MiniCluster::Await(
          [&] { return Ended() || Connect(std::chrono::seconds(2))->Put("probe", "x").ok(); },
          kLoneStartSeconds),
      Log());
  return cluster_->Running(1);
}

bool LoneStore::Ended() {
  if (cluster_->Running(1)) exit_code_ = cluster_->Reap(1).value_or(exit_code_);
  return !cluster_->Running(1);
}

int LoneStore::Terminate() { return cluster_->Terminate(1); }

void LoneStore::Kill() {
  if (cluster_->Running(1)) cluster_->Kill(1);
}

std::string LoneStore::Log() const { return cluster_->Log(1); }

absl::StatusOr<v1::StatusResponse> LoneStore::Status() const {
  return client::ClusterClient({}, std::chrono::seconds(2)).StatusOf(cluster_->Address(1));
}

std::unique_ptr<Client> LoneStore::Connect(std::chrono::milliseconds deadline) const {
  return cluster_->Connect(deadline);
}

}  // namespace kvd
