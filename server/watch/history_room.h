// Bounds the memory of watches that are far behind: how many search the engine at once, and how
// many results are kept for the next requests. Lives on the loop.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <memory>

#include "raft/runtime/loop.h"
#include "server/watch/history_scan.h"

namespace kvd::watch {

class HistoryRoom {
 public:
  // One that goes on looking. Another one may begin when the last copy is gone.
  using Turn = std::shared_ptr<void>;
  // Whose scan it is, and of which shards the group had.
  struct Owner {
    GroupId group;
    uint64_t watch = 0;  // 0: of no watch, nothing is kept
    uint64_t shards = 0;

    bool operator==(const Owner&) const = default;
  };

  explicit HistoryRoom(Loop* loop) : turns_(std::make_shared<Turns>(loop)) {}
  // Calls back for all that wait, without a turn.
  ~HistoryRoom();

  // Calls `begin` later, on the loop.
  void AwaitTurn(std::function<void(Turn)> begin);
  void Keep(const Owner& owner, std::shared_ptr<const HistoryScan> scan);
  // What was kept, if it has the changes from there on; else null.
  std::shared_ptr<const HistoryScan> Take(const Owner& owner, const ChangePoint& from);

 private:
  struct Turns {
    explicit Turns(Loop* loop) : loop(loop) {}
    Loop* const loop;
    size_t taken = 0;
    std::deque<std::function<void(Turn)>> waiting;
  };
  static void Next(const std::shared_ptr<Turns>& turns);
  struct Kept {
    Owner owner;
    std::shared_ptr<const HistoryScan> scan;
    MonotonicTime since;
  };
  // Drops the scans that were not asked for within 30 s.
  void DropOld();

  std::list<Kept> kept_;  // the oldest first
  std::unique_ptr<Timer> timer_;
  const std::shared_ptr<Turns> turns_;
};

}  // namespace kvd::watch
