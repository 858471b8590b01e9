// Clients whose transactions reach over the groups of a real cluster, while shards split, merge and
// move: amounts go from account to account, and lists are read and appended to. What they saw is
// checked at the end.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "kvd/client.h"
#include "proto/foundation/runtime/random.h"
#include "tests/check/dependency_cycles.h"

namespace kvd {

class TransactionLoad {
 public:
  // Requires: the cluster makes two data groups. Every client has a thread.
  TransactionLoad(std::vector<std::string> addresses, int clients, uint64_t seed);
  ~TransactionLoad() { Stop(); }

  // Waits for the transactions under way.
  void Stop();
  // After Stop. What is wrong; empty if nothing.
  std::vector<std::string> Problems();

  uint64_t committed() const { return committed_; }
  // Shards that were split, merged or moved.
  uint64_t moved() const { return moved_; }

 private:
  void Run(const std::function<void()>& once);
  std::string Kvctl(std::vector<std::string> words);
  void MoveShards(Random& random);
  void Transfer(Client& client, Random& random);
  void CheckSum(Client& client);
  void UseLists(Client& client, Random& random, uint64_t element);
  void AddProblem(std::string problem);
  void Note(const absl::Status& ended);

  const std::vector<std::string> addresses_;
  std::atomic<bool> stop_{false};
  std::atomic<uint64_t> committed_{0};
  std::atomic<uint64_t> moved_{0};
  std::mutex mutex_;
  std::vector<check::ListTransaction> lists_;  // guarded by mutex_
  std::vector<std::string> problems_;          // guarded by mutex_
  std::vector<std::thread> threads_;
};

}  // namespace kvd
