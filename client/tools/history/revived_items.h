// Counts the work items that an undo puts back into their queues, which deliver them again
// (docs/internals/queues.md). Used by one thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "client/tools/history/range_comparison.h"
#include "kvd/client.h"

namespace kvd::history {

class RevivedItems {
 public:
  // The undo returns `range` to the timestamp `to`. `client` outlives it.
  RevivedItems(Client* client, KeyRange range, uint64_t to)
      : client_(client), range_(std::move(range)), to_(to) {}

  // Takes the changed keys in key order. `now` is the cluster's time, as a timestamp.
  absl::Status Note(const ChangedKey& changed, uint64_t now);
  // The noted items that had left their queues. An item that returns from another position of its
  // queue is not counted, provided that the keys of its move were noted.
  absl::StatusOr<uint64_t> Count();

 private:
  // Moves the unconfirmed items to `count_` if their name had a queue's counter or mark.
  absl::Status Confirm();

  Client* const client_;
  const KeyRange range_;
  const uint64_t to_;
  // Positions are given as the keys of items.
  absl::flat_hash_map<std::string, std::string> origins_;  // by the position at `to_`
  absl::flat_hash_set<std::string> moved_;                 // the origins of items that still exist
  std::map<std::string, uint64_t> unconfirmed_;            // by name
  uint64_t count_ = 0;
};

}  // namespace kvd::history
