// The history searches of the watches on one loop, at most one for each watch and group. A search
// outlives the request that started it: the watch's next request continues it, or reads its result.
//
// Searches share a memory budget and never wait for memory. When their number rises, each one keeps
// fewer changes and leaves the rest to a later search. Lives on the loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "proto/foundation/runtime/loop.h"
#include "server/request/watch/history_scan.h"
#include "server/request/watch/watch_budgets.h"

namespace kvd::watch {

class HistorySearches {
 public:
  // A group and a watch id.
  using Owner = std::pair<GroupId, uint64_t>;

  // `loop` outlives this object.
  HistorySearches(Loop* loop, const WatchBudgets& budgets) : loop_(loop), budgets_(budgets) {}

  // Returns the owner's search if it covers `from` and the group still serves the same `shards`.
  // Otherwise replaces it with a new search for the changes from `from` up to `upto`.
  std::shared_ptr<HistoryScan> FindOrStart(const Owner& owner, uint64_t shards,
                                           const KeyRange& range, const ChangePoint& from,
                                           Timestamp upto);
  // Discards the owner's search, if there is one.
  void Remove(const Owner& owner) { searches_.erase(owner); }

 private:
  struct Search {
    uint64_t shards = 0;
    std::shared_ptr<HistoryScan> scan;
    MonotonicTime used;
  };

  // Divides the budget among `count` searches.
  void Share(size_t count);
  // Discards the searches of watches that have stopped sending requests.
  void RemoveIdle();

  Loop* const loop_;
  const WatchBudgets budgets_;
  std::map<Owner, Search> searches_;
  size_t share_bytes_ = 0;        // no search has a higher limit
  std::unique_ptr<Timer> timer_;  // set while there are searches
};

}  // namespace kvd::watch
