// Real stores on small disks.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "proto/foundation/runtime/random.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {

class DiskFull : public testing::Test {
 protected:
  void SetUp() override;
  void TearDown() override;

  // Stores from `first_small` to `last_small` get a disk of 320 MiB of their own: a reserve of 96
  // MiB, and 64 MiB that writes of data leave.
  void Start(int stores, int first_small, int last_small);
  void StartOn(size_t disk_mb, int stores, int first_small, int last_small,
               const std::vector<std::string>& flags);

  // One that does not compress.
  std::string RandomValue();
  // Puts such values until one is refused; what was acknowledged goes to `kept_`.
  absl::Status Fill(Client& client);
  // Until compactions, and a log cut short, give no more room to go on in.
  absl::Status FillForGood(Client& client);
  // Whether it is seen while the disk is full. The room that a late compaction makes is filled
  // again.
  bool WhileFull(Client& client, const std::function<bool()>& seen);
  void ExpectAllThere(Client& client);

  // What another program leaves on the disk: all but `left_mb`.
  void Ballast(int n, uint64_t left_mb);
  // The same, once flushes and compactions have written what they had to, and until they give back
  // no more.
  void BallastForGood(int n, uint64_t left_mb);
  void RemoveBallast(int n);
  bool AwaitDiskState(int n, double state);
  bool AwaitWrites(Client& client, int seconds = 60);
  uint64_t ReserveBytes(int n);

  std::unique_ptr<MiniCluster> cluster_;
  std::vector<std::string> mounted_;
  Random random_{7};
  uint64_t next_ = 0;
  std::map<std::string, std::string> kept_;
};

}  // namespace kvd
