// Bounds the unsent responses of all JSON streams of one owner. One write can cause a response on
// each of thousands of watches. Lives on the loop; pure.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/base/check.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::etcd {

class StreamBudget {
 public:
  static constexpr size_t kBytesMax = 32 << 20;

  bool IsFull(const std::string& owner) const {
    auto found = owners_.find(owner);
    return found != owners_.end() && found->second.bytes >= kBytesMax;
  }
  // Runs `task` once the owner has room. Requires: IsFull.
  void Await(const std::string& owner, Task task) {
    owners_.at(owner).waiting.push_back(std::move(task));
  }

  void Add(const std::string& owner, size_t bytes) { owners_[owner].bytes += bytes; }
  void Release(const std::string& owner, size_t bytes) {
    Account& account = owners_[owner];
    KVD_CHECK(account.bytes >= bytes);
    account.bytes -= bytes;
    if (account.bytes >= kBytesMax) return;
    std::vector<Task> waiting = std::exchange(account.waiting, {});
    if (account.bytes == 0) owners_.erase(owner);
    for (Task& task : waiting) task();
  }

 private:
  struct Account {
    size_t bytes = 0;
    std::vector<Task> waiting;
  };

  std::map<std::string, Account> owners_;
};

}  // namespace kvd::etcd
