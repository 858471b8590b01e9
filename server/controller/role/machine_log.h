// How the controller's leader logs commands of a record machine that cluster version 6 has added,
// and waits for conditions. Lives on the store's loop. Every callback is called once, at the latest
// by the destructor.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "server/group/data_group.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

class MachineLog {
 public:
  using Done = std::function<void(const absl::Status&)>;

  // All given outlive it.
  MachineLog(Loop* loop, shard::DataGroup* group, const shardctrler::State* cluster)
      : loop_(loop), group_(group), cluster_(cluster) {}
  ~MachineLog();

  // Calls back once `condition` gives OK, or after `patience` with its error.
  void Await(Duration patience, std::function<absl::Status()> condition, Done done);
  // Tests the conditions. Several times a second.
  void Tick();
  // OK: the machine has applied the command. FAILED_PRECONDITION below cluster version 6.
  void Propose(std::string command, const Done& done);
  // OK: this replica still leads, and has applied all that was committed before the call.
  void Confirm(Done done);

 private:
  struct Waiter {
    MonotonicTime until;
    std::function<absl::Status()> condition;
    Done done;
  };
  // `done`, for a caller that may outlive this object.
  Done Track(Done done);

  Loop* const loop_;
  shard::DataGroup* const group_;
  const shardctrler::State* const cluster_;
  std::list<Waiter> waiters_;
  uint64_t next_open_ = 0;
  std::shared_ptr<std::map<uint64_t, Done>> open_ = std::make_shared<std::map<uint64_t, Done>>();
};

}  // namespace kvd::node
