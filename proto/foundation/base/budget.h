// Internal budgets (page sizes, turns, caches) that tests can shrink, so that a few hundred keys
// reach the code that handles the boundary of each.
//
// In a build with tests, a process whose environment has KVD_SMALL_BUDGETS uses the small values.
// Shipped programs always use the normal ones. A budget must not change the effect of a log entry,
// because the replicas of a group may have different budgets.
#pragma once

#include <cstdlib>
#include <type_traits>

namespace kvd {

// Returns `small` if this process uses small budgets, else `normal`. Thread-safe.
template <typename T>
T Budget(T normal, [[maybe_unused]] std::type_identity_t<T> small) {
#ifdef KVD_FAULTS
  // NOLINTNEXTLINE(readability-identifier-naming): a constant, initialised once.
  static const bool kShrunk = std::getenv("KVD_SMALL_BUDGETS") != nullptr;
  if (kShrunk) return small;
#endif
  return normal;
}

}  // namespace kvd
