// The part of a chain that a restore of a key range reads. Pure.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "proto/archive/catalog.h"
#include "proto/types/key_range.h"

namespace kvd::backup {

// Lets readers skip the objects that have no keys of `range`, and none that describe them: table
// descriptors, leases, and the counters of locks.
std::vector<Link> NarrowChain(std::vector<Link> chain, const KeyRange& range);
// Likewise for these keys, and the counters of the locks that they may hold. Empty without keys.
std::vector<Link> NarrowChainToLeasedKeys(std::vector<Link> chain, std::set<std::string> keys);

}  // namespace kvd::backup
