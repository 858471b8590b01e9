// What the controller's leader can tell of the cluster's health.
#pragma once

#include "server/controller/cluster/controller_role.h"
#include "server/health/cluster_troubles.h"

namespace kvd::node {

// Whether all stores have had the time to report to this leader. Requires: role.ready().
bool KnowsStores(const ControllerRole& role);
// Whether a store that is heard from leads the group; else what is known of its load is old.
bool IsLed(const ControllerRole& role, GroupId group);
// Without `leaderless` and `now_ms`. Valid until the role's state changes. Requires: role.ready().
health::ClusterView HealthOf(const ControllerRole& role);

}  // namespace kvd::node
