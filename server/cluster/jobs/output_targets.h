// Finds the groups that take part in the output of a job or in a bulk change. Pure.
#pragma once

#include <vector>

#include "proto/types/key_range.h"
#include "shardctrler/state/state.h"

namespace kvd::node {

// The groups that own keys of the ranges or are receiving them, in order.
std::vector<GroupId> GroupsServing(const shardctrler::State& cluster,
                                   const std::vector<KeyRange>& ranges);

// Whether the parts, in any order, cover `all` without a gap or an overlap.
bool CoverExactly(std::vector<KeyRange> parts, const KeyRange& all);

}  // namespace kvd::node
