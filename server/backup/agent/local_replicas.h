// Opens views of this store's replicas for backup tasks. Any replica serves, also a follower: once
// it has settled a timestamp, its versions up to that timestamp are final. Lives on the store's
// loop.
#pragma once

#include <memory>
#include <optional>

#include "server/backup/agent/view_reader.h"
#include "server/cluster/replicas/groups.h"
#include "server/request/dispatcher.h"

namespace kvd::backup {

// OUT_OF_RANGE if the group has discarded the history at `from`.
absl::Status CheckHistory(const shard::DataGroup& group, Timestamp from);

class LocalReplicas {
 public:
  // Both outlive it.
  LocalReplicas(node::Groups* groups, service::Dispatcher* dispatcher)
      : groups_(groups), dispatcher_(dispatcher) {}

  // A view of the beginning of `range`, with the history from `from` to `at`. Nothing if the
  // replica has not settled `at` yet. UNAVAILABLE if no replica here has the first key,
  // OUT_OF_RANGE if the history is discarded.
  absl::StatusOr<std::optional<ReplicaView>> Open(const KeyRange& range, Timestamp from,
                                                  Timestamp at) const;
  // The data group, if this store leads it; otherwise UNAVAILABLE.
  absl::StatusOr<shard::DataGroup*> Leading(GroupId group) const;
  // Has the key's group advance its clock to `at`, which an idle group would not do.
  void AdvanceClock(const std::string& key, Timestamp at) const;
  // Takes the status of a read of a view. UNAVAILABLE if the replica's state was replaced
  // meanwhile, or is corrupt: the replica is then rebuilt.
  absl::Status Confirm(const ReplicaView::Source& source, const absl::Status& read) const;

 private:
  node::Groups* const groups_;
  service::Dispatcher* const dispatcher_;
};

}  // namespace kvd::backup
