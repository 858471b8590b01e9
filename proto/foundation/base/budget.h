// Internal budgets (page sizes, turns, caches) that tests can shrink, so that a few hundred keys
// reach the code that handles the boundary of each.
//
// A process uses the small values if its environment has KVD_SMALL_BUDGETS and its program is in a
// build directory with tests. Installed programs always use the normal ones. A budget must not
// change the effect of a log entry, because the replicas of a group may have different budgets.
#pragma once

#include <type_traits>

namespace kvd {

// Thread-safe. The result does not change during the life of the process.
bool UsesSmallBudgets();

// Returns `small` if this process uses small budgets, else `normal`. Thread-safe.
template <typename T>
T Budget(T normal, std::type_identity_t<T> small) {
  return UsesSmallBudgets() ? small : normal;
}

}  // namespace kvd
