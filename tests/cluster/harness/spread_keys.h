// A thousand keys that three groups have, for tests of what reaches across groups.
#pragma once

#include <string>

#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {

// Flags for a cluster of three stores that makes three data groups.
inline const std::vector<std::string> kThreeGroups = {"--cores", "4"};

// Of 0 to 999.
std::string SpreadKey(int i);
// Waits for the groups, and gives each some of the keys. Requires: the cluster has kThreeGroups.
void SpreadKeys(MiniCluster* cluster);

}  // namespace kvd
