// Describes the cluster's role to its stores and clients. Pure.
#pragma once

#include "kvd/v1/common.pb.h"
#include "server/cluster/records/standby_machine.h"
#include "server/group/state/standby_state.h"

namespace kvd::node {

v1::ClusterRole RoleMessageOf(const StandbyRecord& record);
// A data group knows neither the primary nor the standbys.
v1::ClusterRole RoleMessageOf(const shard::ClusterRole& role);

}  // namespace kvd::node
