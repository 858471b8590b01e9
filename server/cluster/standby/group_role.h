// A data group's leader accepts the role that the controller assigns. Runs on the store's loop.
#pragma once

#include <functional>

#include "kvd/internal/v1/standby_control.pb.h"
#include "server/group/data_group.h"

namespace kvd::node {

shard::ClusterRole RoleOf(const internal::v1::GroupRole& message);
inline bool IsNewerRole(const internal::v1::GroupRole& a, const internal::v1::GroupRole& b) {
  return RoleOf(a).IsNewerThan(RoleOf(b));
}

// Logs the role unless the group has it already. `find` returns the group while this store leads
// it.
void AssignGroupRole(const internal::v1::AssignRole& request,
                     const std::function<absl::StatusOr<shard::DataGroup*>()>& find,
                     const std::function<void(absl::StatusOr<internal::v1::AssignedRole>)>& done);

}  // namespace kvd::node
