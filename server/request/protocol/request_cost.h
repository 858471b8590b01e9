// How much a client's request counts in a store's RequestQueue: a put of a small value counts 1.
// Pure.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/runtime/time.h"
#include "proto/items/kv_operations.h"
#include "server/admission/cost.h"

namespace kvd::v1 {
class KeepChangeRequest;
}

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

inline size_t ExtraCostOf(const v1::TxnRequest& request) {
  int operations =
      std::max({request.success_size(), request.failure_size(), request.compare_size()});
  return static_cast<size_t>(operations) / kOperationsPerRequest;
}

inline size_t ExtraCostOf(const v1::TakeRequest& request) { return request.count() / 2; }

template <class Request>
constexpr KvKind KindOf() {
#define KVD_ROW(name, Method, request, response, kind) \
  if (std::is_same_v<Request, v1::Method##Request>) return KvKind::kind;
  KVD_KV_OPERATIONS(KVD_ROW)
#undef KVD_ROW
  return std::is_same_v<Request, v1::TxnRequest> ? KvKind::kWrites : KvKind::kReads;
}

// For a request of any service.
template <class Request>
admission::Cost CostOf(const Request& request) {
  using admission::WorkClass;
  constexpr KvKind kKind = KindOf<Request>();
  // Steps that wait for a lock must not delay the step that releases it. Their coordinators have
  // admitted them.
  if (kKind == KvKind::kWaits || kKind == KvKind::kSteps) return {WorkClass::kContinuation};
  // A call that may wait holds no slot. Its memory is charged when it begins.
  if constexpr (requires { request.wait().ms(); }) {
    if (request.wait().ms() != 0) return {WorkClass::kContinuation, 1, request.ByteSizeLong()};
  }
  admission::Cost cost = admission::WriteCost(1 + ExtraCostOf(request), request.ByteSizeLong());
  if (Reads(kKind)) cost.work = WorkClass::kRead;
  cost.reads_values = kKind == KvKind::kReadsValues || kKind == KvKind::kReadsRange;
  if constexpr (std::is_same_v<Request, v1::TxnRequest>)
    cost.reads_values = !request.gets().empty();
  bool renews = std::is_same_v<Request, v1::KeepChangeRequest>;
  if constexpr (std::is_same_v<Request, v1::LeaseRequest>)
    renews = request.action() == v1::LeaseRequest::KEEP_ALIVE;
  return renews ? admission::Cost{WorkClass::kRenewal, 1, cost.bytes} : cost;
}

inline admission::Cost CostOf(const RequestItem& item) {
  return WithOperation(item, [&](auto operation) { return CostOf(operation.RequestOf(item)); });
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
