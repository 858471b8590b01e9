// Protects the indexes of collections when an undo keeps the writes after some timestamp.
#pragma once

#include <set>
#include <string>

#include "client/tools/history/undo.h"

namespace kvd::history {

class RevertedCollections {
 public:
  // `options` outlives it.
  explicit RevertedCollections(const UndoOptions* options) : options_(*options) {}

  // `now` is the cluster's time, as a timestamp.
  void Note(const ChangedKey& changed, uint64_t now);
  // FAILED_PRECONDITION if the undo reverts a noted key of a collection with indexes, and keeps a
  // later write to it. A range without the definition's key is the user's way to do just that.
  absl::Status CheckUnmixed(Client* client, HistoryReader* reader, const RevertedWrites& reverted,
                            uint64_t now);

 private:
  const UndoOptions& options_;
  std::set<std::string, std::less<>> prefixes_;  // of possible collections
};

}  // namespace kvd::history
