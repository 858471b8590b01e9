// A store's part in the forks of the history: separates the timestamps and etcd revisions after the
// recovery of a data group from those that its lost writes may have had. Lives on the store's loop.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kvd/internal/v1/history.pb.h"
#include "kvd/internal/v1/store.pb.h"
#include "server/cluster/replicas/groups.h"

namespace kvd::node {

class RecoveryMarks {
 public:
  // `groups` outlives it.
  explicit RecoveryMarks(Groups* groups) : groups_(groups) {}

  // Call immediately before the replica becomes its group's only voter. Returns the commands for
  // the same disk write. `now`: the highest timestamp that the cluster may have issued.
  std::vector<std::string> Begin(GroupId group, Timestamp now);
  // Adds the interval of the lost writes, if this process has recovered the group.
  void Describe(internal::v1::ReportRequest::Members* members) const;
  // Moves the groups that this store leads past the recorded forks.
  void Follow(const internal::v1::HistoryRecord& history);

 private:
  struct Interval {
    Timestamp kept;
    Timestamp resumed;
  };

  Groups* const groups_;
  std::map<GroupId, Interval> recovered_;
};

}  // namespace kvd::node
