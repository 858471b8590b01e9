// Orders password checks, which run one at a time. Client hosts take turns, and so do the user
// names of each host. Identical attempts share one check. Lives on its loop; no I/O.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::admission {

class LoginQueue {
 public:
  using Done = std::function<void(const absl::Status&)>;
  // After a failed check, the same host and user wait this long, which bounds their CPU time.
  static constexpr Duration kCooldown = milliseconds(500);
  static constexpr Duration kWaitMax = std::chrono::seconds(5);

  struct Attempt {
    std::string host;
    std::string user;
    std::string digest;  // equal digests give equal results; empty: the check cannot be shared
    std::function<void(Done)> check;  // calls back once, in a later task of the loop
  };

  // `loop` outlives the queue.
  explicit LoginQueue(Loop* loop) : loop_(loop) {}

  // Calls `done` with the result of the check, or with Busy after kWaitMax.
  void Add(Attempt attempt, Done done);
  // Fails the waiting attempts.
  void Stop(const absl::Status& reason);

 private:
  struct Check {
    Attempt attempt;
    MonotonicTime deadline;
    std::vector<Done> callers;
  };
  struct User {
    std::list<Check> checks;
    MonotonicTime not_before = kLongAgo;
    uint64_t turn = 0;  // the lowest is next
  };
  struct Host {
    std::map<std::string, User> users;
    uint64_t turn = 0;
  };

  // Refuses the checks that are past their deadline, and forgets idle users and hosts.
  void Expire(MonotonicTime now, const absl::Status& error);
  void StartNext();

  Loop* const loop_;
  std::map<std::string, Host> hosts_;
  uint64_t turns_ = 0;
  bool checking_ = false;
  std::shared_ptr<Check> running_;  // identical attempts join it
  std::unique_ptr<Timer> cooldown_;
};

}  // namespace kvd::admission
