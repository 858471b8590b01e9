// Lets the loops of one store take turns with the loop that looks after all of them.
//
// Each group of a store lives on one of several loops, and only that loop touches it. But one more
// loop has to see all groups: it reports to the controller, answers for the whole store, and
// creates and removes replicas. It does so while the others stand between two tasks. So a component
// is still used by one thread at a time, and needs no locks of its own. Likewise a loop may run
// something in the place of another one that sleeps.
#pragma once

#include <atomic>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/mutex.h"

namespace kvd {

// What a loop holds while it runs tasks, and gives up while it waits for events.
class LoopGate {
 public:
  virtual ~LoopGate() = default;
  virtual void Enter() = 0;
  virtual void Leave() = 0;
  // Between two tasks: whether somebody waits for the loop to leave.
  virtual bool IsWanted() const { return false; }
  // Enters in the loop's place, if it has left and nobody waits to enter.
  virtual bool TryEnter() { return false; }
};

// Of a loop that has groups.
class GroupGate : public LoopGate {
 public:
  void Enter() ABSL_NO_THREAD_SAFETY_ANALYSIS override {
    // A loop that runs a task in this one's place (TryEnter) leaves after a microsecond or two.
    // Sleeping until then would take longer.
    constexpr int kTries = 100;
    for (int i = 0; i < kTries; ++i) {
      if (TryEnter()) return;
    }
    ++entering_;
    // Behind a visitor that waits: else a busy loop would be back first each time.
    next_.Lock();
    running_.Lock();
    next_.Unlock();
    --entering_;
  }
  bool TryEnter() ABSL_NO_THREAD_SAFETY_ANALYSIS override {
    return entering_.load(std::memory_order_relaxed) == 0 && running_.TryLock();
  }
  void Leave() ABSL_NO_THREAD_SAFETY_ANALYSIS override { running_.Unlock(); }
  bool IsWanted() const override { return wanted_.load(std::memory_order_relaxed); }

  // Of the visitor, on its own thread: waits until the loop stands between two tasks, and holds it
  // there.
  void Hold() {
    wanted_.store(true, std::memory_order_relaxed);
    Enter();
    wanted_.store(false, std::memory_order_relaxed);
  }
  void Release() { Leave(); }

 private:
  Mutex next_;
  Mutex running_;
  std::atomic<bool> wanted_{false};
  std::atomic<int> entering_{0};  // threads that wait in Enter
};

// Of the loop that sees all groups: holds the others while it runs tasks.
class StoreGate : public LoopGate {
 public:
  // They outlive it. Each loop is held in this order.
  explicit StoreGate(std::vector<GroupGate*> loops) : loops_(std::move(loops)) {}

  void Enter() override {
    for (GroupGate* loop : loops_) loop->Hold();
  }
  void Leave() override {
    for (GroupGate* loop : loops_) loop->Release();
  }

 private:
  const std::vector<GroupGate*> loops_;
};

}  // namespace kvd
