// How much a client's request counts in a store's RequestQueue: a put of a small value counts 1.
// Pure.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/request_queue.h"
#include "proto/items/kv_operations.h"

namespace kvd::service {

// Applying an entry with 8 operations, or one that deletes 16 keys of a range, takes about twice as
// long as applying a put.
inline constexpr size_t kOperationsPerRequest = 8;
inline constexpr size_t kDeletedKeysPerRequest = 16;

// What the request counts beyond 1. Operations without a function of their own count as a put.
template <class Request>
size_t ExtraCostOf(const Request&) {
  return 0;
}

inline size_t ExtraCostOf(const v1::BatchRequest& request) {
  int operations =
      std::max({request.operations_size(), request.otherwise_size(), request.conditions_size()});
  return static_cast<size_t>(operations) / kOperationsPerRequest;
}

inline size_t ExtraCostOf(const v1::DeleteRangeRequest& request) {
  size_t keys = request.limit() == 0 ? kDeleteRangeKeysDefault : request.limit();
  return std::min(keys, kDeleteRangeKeysMax) / kDeletedKeysPerRequest;
}

// Nothing is under way while it waits for a change.
inline bool Waits(const RequestItem& item) {
  return kKvOperations[item.request_case()].kind == KvKind::kWaits;
}

template <class Request>
RequestCost CostOf(const Request& request) {
  return {1 + ExtraCostOf(request), request.ByteSizeLong()};
}

inline RequestCost CostOf(const RequestItem& item) {
  // Steps that wait for a lock must not delay the step that releases it. Their coordinators have
  // admitted them.
  if (Waits(item) || item.has_transaction_step()) return {0, 0};
  size_t extra =
      WithOperation(item, [&](auto operation) { return ExtraCostOf(operation.RequestOf(item)); });
  return {1 + extra, item.ByteSizeLong()};
}

// How many requests may be under way at a store, by its round trips to the other stores: enough for
// 20,000 writes a second, each of which a majority has to acknowledge.
inline size_t RequestsMax(const std::map<StoreId, Duration>& round_trips) {
  constexpr size_t kUsual = 1024;
  if (round_trips.empty()) return kUsual;
  std::vector<Duration> all;
  all.reserve(round_trips.size());
  for (const auto& [store, took] : round_trips) all.push_back(took);
  std::sort(all.begin(), all.end());
  auto millis = std::chrono::duration_cast<milliseconds>(all[(all.size() - 1) / 2]).count();
  return std::clamp(20 * static_cast<size_t>(millis), kUsual, kPipelineInFlightMax);
}

}  // namespace kvd::service
