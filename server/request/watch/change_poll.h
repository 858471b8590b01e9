// One request of ChangePolls, and what it is answered with. Private to it.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/disk_reader.h"
#include "server/request/watch/change_polls.h"

namespace kvd::watch {

struct ChangePolls::Poll {
  Poll(GroupId group, v1::ChangesRequest request, Done done, const WatchBudgets& budgets);

  // Up to when nothing more can come into the range.
  Timestamp SettledUpto(const shard::DataGroup& here) const;
  // While it waited, every change of its keys was noted in `untold`: what came before needs not be
  // looked at again.
  void SkipWhatIsKnown(Timestamp settled);
  // Adds changes from `from` on, up to `settled`: from `history` if there is one, else from the
  // group's ChangeLog. Gives what `untold` becomes if everything could be read. Not OK: a previous
  // value is damaged.
  absl::StatusOr<Timestamp> Fill(const shard::DataGroup& here, Timestamp settled,
                                 v1::ChangesResponse* response) const;

  // A response without events: the position of the poll, and the shards of its request.
  v1::ChangesResponse Position() const;

  // The ID of its owner in admission. A store's reader names that of its watch.
  uint64_t client() const {
    return request.header().owner() != 0 ? request.header().owner()
                                         : request.watch().header().owner();
  }

  const WatchBudgets budgets;
  const GroupId group;
  const v1::ChangesRequest request;
  const KeyRange range;
  const ChangeFilter filter;
  Done done;  // null: it is answered
  ChangePoint from;
  // The first change that is known of and can't be told yet; kTimestampMax: none.
  Timestamp untold = kTimestampMax;
  uint64_t id = 0;       // while it waits
  bool awake = false;    // it is to be looked at
  bool skipped = false;  // changes came that were not noted
  bool late = false;     // it has waited long enough
  std::unique_ptr<Timer> timer;
  HistorySearches::Owner owner;
  // Null unless `from` is older than the group's ChangeLog.
  std::shared_ptr<HistoryScan> history;
  bool searched = false;  // a step of `history` was queued
  bool stepping = false;  // a step of `history` is queued or in progress
  LookUp page_look_up{32 << 10};
  LookUp step_look_up{32 << 10};

 private:
  // False: the page is full, or something can't be read.
  bool Add(const shard::DataGroup& here, const ChangePoint& point, const storage::Version& version,
           PageBound* bound, v1::ChangesResponse* response, absl::Status* failed) const;
  // The next changes of `history`; gives where it has stopped.
  ChangePoint FillFromHistory(const shard::DataGroup& here, PageBound* bound,
                              v1::ChangesResponse* response, absl::Status* failed) const;
};

}  // namespace kvd::watch
