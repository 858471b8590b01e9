// How far a store's drain is, found from what the controller lists. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kvd/v1/controller.pb.h"

namespace kvd::kvctl {

struct DrainProgress {
  bool drains = false;            // else it serves again, or is gone for good
  std::vector<uint64_t> groups;   // that have a replica there still
  bool under_way = false;         // replicas of some group are being changed
  std::vector<std::string> held;  // what holds up replicas that are on their way elsewhere
  size_t others = 0;              // other stores that serve
};

DrainProgress ProgressOf(uint64_t store, const v1::ListStoresResponse& stores,
                         const v1::ListGroupsResponse& groups,
                         const v1::ListOperationsResponse& operations);

// One line: how many replicas are left, and why.
std::string ProgressText(uint64_t store, const DrainProgress& progress);
// The same with the ways out, for a drain that has stopped. Between two operations of a healthy
// drain none is in progress either, so one look is not enough to tell.
std::string StuckText(uint64_t store, const DrainProgress& progress);

}  // namespace kvd::kvctl
