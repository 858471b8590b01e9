// Transactions that found a key changed, and try again, take turns at it: one reads it, and the
// next one does when the key is written. Without turns most attempts at a contended key fail, and
// some clients never succeed. The client that has tried for longest comes first.
//
// A turn only says when a read is answered: any client may write the key at any time. In the memory
// of the leader's store; lives on the dispatcher's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "proto/foundation/runtime/loop.h"

namespace kvd::service {

class Turns {
 public:
  explicit Turns(Loop* loop) : loop_(loop) {}

  bool empty() const { return keys_.empty(); }
  bool Has(const std::string& key) const { return keys_.contains(key); }
  // Calls back once, perhaps at once: when the turn of a client has come that has tried for
  // `tried`.
  void Await(const std::string& key, Duration tried, std::function<void()> begin);
  // The key was written.
  void End(const std::string& key);
  // All turns come at once.
  void EndAll();

 private:
  struct Key {
    std::unique_ptr<Timer> timer;  // of the one whose turn it is
    uint64_t turn = 0;
    // By when they began, and a number.
    std::map<std::pair<MonotonicTime, uint64_t>, std::function<void()>> waiting;
  };

  void Next(const std::string& key);

  Loop* const loop_;
  uint64_t next_ = 0;
  std::map<std::string, Key> keys_;
};

}  // namespace kvd::service
