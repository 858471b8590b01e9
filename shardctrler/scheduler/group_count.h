// The number of data groups that a cluster should have. Pure.
#pragma once

#include <cstdint>

#include "shardctrler/scheduler/load.h"

namespace kvd::shardctrler {

// The part of the decision that depends on the reported sizes.
struct DataVolume {
  uint64_t groups_min = 0;    // by group-size-max-mb
  bool large_groups = false;  // filling a new group would copy much data, or may do so

  bool operator==(const DataVolume&) const = default;
};

// `load` may be null.
DataVolume VolumeOf(const State& state, const ClusterLoad* load);

// Neither counts the controller or the groups of etcd keyspaces.
uint64_t DataGroups(const State& state);
uint64_t DataGroupsWanted(const State& state, uint64_t cores, const DataVolume& volume);

}  // namespace kvd::shardctrler
