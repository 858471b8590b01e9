// Tells apart the processes that speak for one store: one on an old copy of the data directory, as
// of a virtual machine that was put back to yesterday, and two on copies that run at once. Each
// process has a random number, its life, and tells how many syncs the store's log had when it
// started; the count never falls. Pure; lives on its loop.
//
// An old copy has forgotten what its replicas acknowledged and for which candidates they voted:
// nothing of its messages may count.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::raft {

// A process that was heard of within this time still runs. Longer than streams between stores are
// silent.
inline constexpr Duration kLifeSilenceMax = milliseconds(1500);
// Messages of a process that has ended may arrive for so long.
inline constexpr Duration kLateMessagesMax = milliseconds(2500);

class StoreCopies {
 public:
  // What is to be kept for the next start. Without it an old copy could not be told by stores that
  // have restarted since; without the life, a process that has run all the time would be taken for
  // one, as it goes on telling what the count was when it started.
  struct LastHeard {
    uint64_t log_count = 0;  // the highest
    uint64_t life = 0;       // whose messages count; 0: of no process yet

    bool operator==(const LastHeard&) const = default;
  };

  // Whether a message counts that came from the store's process `life`, which began at
  // `count_at_start`. False if it began on an old copy, or while another process runs.
  bool Admit(StoreId store, uint64_t count_at_start, uint64_t life, MonotonicTime now);
  // This process may itself be on an old copy. What it writes for others makes its count rise, and
  // at its next start it could no longer be told: until Confirm it takes nothing in. `on_held` is
  // called at each message that is held back.
  void Hold(std::function<void()> on_held) { on_held_ = std::move(on_held); }
  // The stores in `silent` have not said what they know, so their messages are still held back.
  void Confirm(std::set<StoreId> silent = {});
  bool HoldsBack(StoreId from);

  // An admitted process tells how many syncs there are by now.
  void Raise(StoreId store, uint64_t log_count);
  // The connection over which a process was heard is closed: it has ended, as far as can be told.
  void Ended(StoreId store, uint64_t life);

  // The highest count that was heard; 0: none.
  uint64_t CountOf(StoreId store) const;
  // The process that goes on beside `life`, which came later and was not admitted; 0: there is
  // none, or it can't be told yet.
  uint64_t RunsBeside(StoreId store, uint64_t life) const;

  std::map<StoreId, LastHeard> All() const;
  void Remember(const std::map<StoreId, LastHeard>& heard);

 private:
  struct Known : LastHeard {
    MonotonicTime heard_at = kLongAgo;
    uint64_t refused = 0;                 // another life
    MonotonicTime refused_at = kLongAgo;  // first
  };
  std::map<StoreId, Known> known_;
  std::function<void()> on_held_;
  std::optional<std::set<StoreId>> held_;  // the stores that the hold applies to; unset: all
};

}  // namespace kvd::raft
