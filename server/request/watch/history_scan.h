// Finds the changes of a range that are no longer in a group's ChangeLog. It reads the range in the
// engine, a few thousand versions at a time, and keeps the positions of the earliest changes. Lives
// on the group's loop.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/types/key_range.h"
#include "server/group/data_group.h"
#include "server/request/protocol/change_page.h"
#include "server/request/watch/watch_budgets.h"

namespace kvd::watch {

class HistoryScan {
 public:
  // Changes from `from` on, up to `upto`; about `bytes_max` of their places.
  // If `from` lies within a timestamp, only the rest of that timestamp is searched.
  HistoryScan(KeyRange range, ChangePoint from, Timestamp upto, size_t bytes_max);

  // Reads the next versions, as many as `budgets` allow. Has no effect if the attempt around it is
  // not whole. Fails if a version can't be read. Requires: !done().
  absl::Status Step(const shard::DataGroup& group, const ChangeFilter& filter,
                    const WatchBudgets& budgets);
  // Lowers `bytes_max`, which may move end() back.
  void Limit(size_t bytes_max);

  bool done() const { return done_; }
  const ChangePoint& from() const { return from_; }
  // Once done(): all changes that there are from `from` up to end(), in order.
  const std::vector<ChangePoint>& found() const { return found_; }
  const ChangePoint& end() const { return end_; }

 private:
  // The versions of one key with after < timestamp <= upto.
  struct KeyRest {
    Timestamp after;
    Timestamp upto;
  };

  // The remaining range without leading keys that have no version from `from_` on; nothing if no
  // key has one.
  absl::StatusOr<std::optional<KeyRange>> SkipUnchanged(const shard::DataGroup& group,
                                                        const WatchBudgets& budgets) const;
  void Complete();
  void Add(ChangePoint point);
  // Puts them in order, and leaves what there is no room for to the next scan.
  void Cut();

  KeyRange range_;  // what is left of it
  // Set if a step ended within the versions of the key range_.start: the unread ones.
  std::optional<KeyRest> key_rest_;
  bool done_ = false;
  const ChangePoint from_;
  ChangePoint end_;
  size_t bytes_max_;
  std::vector<ChangePoint> found_;
  size_t bytes_ = 0;
};

}  // namespace kvd::watch
