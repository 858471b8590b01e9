// Entries of a group's log that are no longer in memory, for a loop that does not wait for the
// disk: what is in no cache is fetched by other threads, and asked for again once it is there.
// Lives on the group's loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "proto/foundation/runtime/disk_reader.h"
#include "raft/log/log_store.h"

namespace kvd::raft {

class ColdEntries {
 public:
  // `on_there` is called when something that was asked for can be read. All given outlive it.
  ColdEntries(const LogStore* log_store, GroupId group, const LoopDisk& disk,
              std::function<void()> on_there);

  // As LogReader::Read.
  std::optional<std::vector<EntryPtr>> Read(Index from, Index end, size_t bytes_max);
  // Nobody will ask again for what is being fetched.
  void Forget() { look_ups_.clear(); }

 private:
  // One for each follower that lags, and for each replica that repairs its log.
  static constexpr size_t kLookUpsMax = 16;
  // Of the log, at a time: whoever lags needs what follows too.
  static constexpr size_t kReadBytes = 1 << 20;

  const LogStore* const log_store_;
  const GroupId group_;
  const LoopDisk disk_;
  const std::function<void()> on_there_;
  std::map<Index, LookUp> look_ups_;  // by the first entry that is wanted
};

}  // namespace kvd::raft
