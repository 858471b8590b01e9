// The safe point and the retention that the controller has set for the data groups of this store.
// Lives on the store's loop.
#pragma once

#include <algorithm>

#include "server/cluster/replicas/groups.h"

namespace kvd::node {

class GarbageLimits {
 public:
  explicit GarbageLimits(Groups* groups) : groups_(groups) {}

  void ApplyToNewGroup(shard::DataGroup* group) const {
    group->handlers().garbage.SetRetention(retention_);
    group->handlers().garbage.SetGranted(granted_);
  }

  // A leader that was behind tells less than one before it: what was granted stays so.
  void Grant(Timestamp safe_point) {
    if (safe_point <= granted_) return;
    granted_ = safe_point;
    for (const auto& [id, local] : groups_->all()) {
      if (local.machine == nullptr) local.group->handlers().garbage.SetGranted(granted_);
    }
  }

  void SetRetention(Duration retention) {
    if (retention == retention_) return;
    retention_ = retention;
    for (const auto& [id, local] : groups_->all()) {
      if (local.machine == nullptr) local.group->handlers().garbage.SetRetention(retention_);
    }
  }

  Timestamp WantedSafePoint() const {
    Timestamp wanted;
    for (const auto& [id, local] : groups_->all())
      wanted = std::max(wanted, local.group->handlers().garbage.wanted_safe_point());
    return wanted;
  }

 private:
  Groups* const groups_;
  Timestamp granted_;      // groups here may forget what is below
  Duration retention_{0};  // the cluster's setting; zero: not set, or not known yet
};

}  // namespace kvd::node
