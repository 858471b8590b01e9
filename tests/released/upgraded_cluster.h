// Three stores of the released version under load, each of which can be restarted with either
// version. Whatever goes wrong fails the test that runs.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kvd/v1/cluster.pb.h"
#include "tests/cluster/harness/load.h"
#include "tests/cluster/harness/mini_cluster.h"
#include "tests/released/released_programs.h"

namespace kvd {

class UpgradedCluster {
 public:
  static constexpr int kStores = 3;
  static constexpr int kGroups =
      4;  // the controller's, and one for every four of the stores' cores
  enum class Program { kReleased, kToday };

  // `released` outlives it.
  explicit UpgradedCluster(const ReleasedPrograms* released);

  // Stops store n, and starts it with a program. All replicas are equal afterwards.
  void Restart(int n, Program program, const std::function<void()>& while_down = nullptr);
  // The same, but the logs of a group no longer have what the store lacks: it gets a snapshot.
  void RestartBehindTheLog(int n, Program program);
  // Store n leads all groups, at least for a moment.
  void Lead(int n);
  void SplitShard(const std::string& key) { Kvctl({"shard", "split", key}); }
  // The first shard goes to another group.
  void MoveShard();
  // Runs a job whose output is published to two groups.
  void CountWords();
  // A key that ends soon, and one that outlives the test.
  void PutWithTtl();

  // Of the cluster, as store n knows it.
  uint32_t VersionAt(int n) const { return StatusOf(n).cluster_version(); }
  // Until all stores know that the version is in force.
  void AwaitVersion(uint32_t version) const;

  void CheckTtls();
  // Ends the load; every acknowledged write is there, and every read was right.
  void StopAndCheck();

 private:
  v1::StatusResponse StatusOf(int n) const;
  // An operator's command that has to succeed, at the latest once leaders have settled.
  void Kvctl(const std::vector<std::string>& words);
  // The load goes on.
  void Progress();

  const ReleasedPrograms* const released_;
  std::unique_ptr<MiniCluster> cluster_;
  std::unique_ptr<Client> client_;
  std::unique_ptr<RecordedLoad> load_;
  int bulk_ = 0;  // large values that were acknowledged
  int ttls_ = 0;
  uint64_t jobs_ = 0;
};

}  // namespace kvd
