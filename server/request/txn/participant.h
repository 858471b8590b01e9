// Submits the prepare and resolve steps of cross-group writes to the groups of one loop. A prepare
// step that conflicts with another one waits here, and follows that one's resolve step in the log.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "proto/foundation/runtime/lifetime.h"
#include "server/request/protocol/router.h"
#include "server/request/txn/lock_queue.h"

namespace kvd::service {

// An even run prepares its groups in the order of their IDs, so its steps can wait without a risk
// of deadlock. Coordinators of earlier releases use only odd runs.
constexpr bool MayWaitForLocks(uint64_t run) { return run % 2 == 0; }

class Participant {
 public:
  // Both outlive it.
  Participant(Loop* loop, Router* router) : loop_(loop), router_(router) {}
  // Refuses the waiting steps.
  ~Participant();

  // Both call back as DataGroup::Submit.
  void Prepare(shard::DataGroup* group, shard::Command step, shard::CommandCallback done);
  // `yields`: the keys stay unlocked for a moment, because plain requests wait for some lock.
  void Resolve(shard::DataGroup* group, shard::Command step, bool yields,
               shard::CommandCallback done);

  // A coordinator queues here for the keys of its own group.
  LockQueue& locks() { return locks_; }
  // Whether a submitted prepare step will lock the key before a later entry is applied.
  bool IsAboutToLock(const std::string& key) const { return preparing_.contains(key); }

 private:
  using PartId = std::pair<GroupId, uint64_t>;  // with the run
  struct Part {
    LockQueue::Ticket ticket = 0;
    MonotonicTime wait_until;
    shard::Command step;          // until it is submitted
    shard::CommandCallback done;  // likewise
    bool applied = false;
  };

  void Submit(const PartId& id);
  // Also refuses the step if it is still waiting.
  void Release(const PartId& id);
  void ScheduleSweep();
  // Releases parts that have waited too long, or that another leader has resolved.
  void Sweep();

  Loop* const loop_;
  Router* const router_;
  LockQueue locks_;
  std::map<PartId, Part> parts_;
  std::multiset<std::string> preparing_;  // the keys of submitted steps that are not applied yet
  std::unique_ptr<Timer> timer_;
  Lifetime lifetime_;
};

}  // namespace kvd::service
