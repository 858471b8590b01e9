// The operations of the Kv service, one row each. What a store or a client must know of the
// operation that a request asks for is in its row, or follows from the fields of its messages: see
// proto/items/items.h and docs/internals/extending.md. Pure and thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <type_traits>
#include <utility>

#include "kvd/v1/kv.pb.h"

namespace kvd {

// A request and its answer as a pipeline carries them. Unary calls are put into this form too.
using RequestItem = v1::PipelineRequest::Item;
using ResponseItem = v1::PipelineResponse::Item;

enum class KvKind : uint8_t {
  kReads,        // the answer is small
  kReadsValues,  // the answer may be as large as kRequestBytesMax
  kReadsRange,   // how long it takes depends on the range
  kWrites,
  kWritesRange,  // how long it takes depends on the range
  kSteps,        // between stores, a part of a write
  kWaits,        // reads, and may not be answered before something has changed
};
// Whether such an operation changes nothing.
constexpr bool Reads(KvKind kind) {
  return kind != KvKind::kWrites && kind != KvKind::kWritesRange && kind != KvKind::kSteps;
}

// The columns:
//   name      the label `operation` in metrics
//   Method    the service's method: it takes a v1::<Method>Request, which is case k<Method> of
//             RequestItem
//   request   the accessor of that request in RequestItem
//   response  the accessor of the response in ResponseItem; several operations may have the same
//   kind      a KvKind
#define KVD_UNARY_OPERATIONS(ROW)                                            \
  ROW("get", Get, get, get, kReadsValues)                                    \
  ROW("multi_get", MultiGet, multi_get, multi_get, kReadsValues)             \
  ROW("put", Put, put, write, kWrites)                                       \
  ROW("append", Append, append, write, kWrites)                              \
  ROW("delete", Delete, delete_, write, kWrites)                             \
  ROW("increment", Increment, increment, write, kWrites)                     \
  ROW("delete_range", DeleteRange, delete_range, delete_range, kWritesRange) \
  ROW("batch", Batch, batch, batch, kWrites)                                 \
  ROW("lease", Lease, lease, lease, kReads)                                  \
  ROW("locate", Locate, locate, locate, kReads)

// The operations on locks, queues and collections. A store executes each of them by further
// requests of the other kinds, and routes it by its `name`.
#define KVD_RECIPE_OPERATIONS(ROW)                                                              \
  ROW("acquire", Acquire, acquire, acquire, kWrites)                                            \
  ROW("release", Release, release, release, kWrites)                                            \
  ROW("get_leader", GetLeader, get_leader, get_leader, kReads)                                  \
  ROW("push", Push, push, push, kWrites)                                                        \
  ROW("take", Take, take, take, kWrites)                                                        \
  ROW("finish", Finish, finish, finish, kWrites)                                                \
  ROW("cancel_item", CancelItem, cancel_item, cancel_item, kWrites)                             \
  ROW("get_queue", GetQueue, get_queue, get_queue, kReadsRange)                                 \
  ROW("write_record", WriteRecord, write_record, write_record, kWrites)                         \
  ROW("find_records", FindRecords, find_records, find_records, kReadsValues)                    \
  ROW("get_collection", GetCollection, get_collection, get_collection, kReads)                  \
  ROW("change_index", ChangeIndex, change_index, change_index, kWrites)                         \
  ROW("verify_collection", VerifyCollection, verify_collection, verify_collection, kReadsRange) \
  ROW("clear_collection", ClearCollection, clear_collection, clear_collection, kWritesRange)    \
  ROW("withdraw", Withdraw, withdraw, withdraw, kWaits)

// The service's own Scan is a stream of what a pipeline's scan answers page by page.
#define KVD_KV_OPERATIONS(ROW)                                                         \
  KVD_UNARY_OPERATIONS(ROW)                                                            \
  KVD_RECIPE_OPERATIONS(ROW)                                                           \
  ROW("scan", Scan, scan, scan, kReadsRange)                                           \
  ROW("transaction_step", TransactionStep, transaction_step, transaction_step, kSteps) \
  ROW("etcd_write", EtcdWrite, etcd_write, etcd, kWrites)                              \
  ROW("etcd_read", EtcdRead, etcd_read, etcd, kWaits)                                  \
  ROW("changes", Changes, changes, changes, kWaits)

// Each row as a type, for code that needs the operation's own messages: kv::Get, kv::Put, ...
namespace kv {
#define KVD_ROW(name, Method, request, response, kind)                                            \
  struct Method {                                                                                 \
    using Request = v1::Method##Request;                                                          \
    using Response = std::decay_t<decltype(std::declval<const ResponseItem&>().response())>;      \
    static constexpr KvKind kKind = KvKind::kind;                                                 \
    static const Request& RequestOf(const RequestItem& item) { return item.request(); }           \
    static Request* MutableRequestOf(RequestItem* item) { return item->mutable_##request(); }     \
    static bool HasResponse(const ResponseItem& item) { return item.has_##response(); }           \
    static Response* MutableResponseOf(ResponseItem* item) { return item->mutable_##response(); } \
  };
KVD_KV_OPERATIONS(KVD_ROW)
#undef KVD_ROW

// Whether the request is one of KVD_RECIPE_OPERATIONS.
template <class Request>
concept RecipeRequest = requires(const Request& request) {
  request.name();
  request.header();
};
// Whether the operation becomes one command of a group's log.
template <class Operation>
concept IsCommand = !Reads(Operation::kKind) && !RecipeRequest<typename Operation::Request>;
}  // namespace kv

// Calls `f` with the row, as a type, of the operation that the item asks for, and returns what `f`
// returns; a default value if the item asks for none. `f` is a generic lambda: [&](auto operation).
template <class F>
auto WithOperation(const RequestItem& item, F f) -> decltype(f(kv::Get())) {
  switch (item.request_case()) {
#define KVD_ROW(name, Method, request, response, kind) \
  case RequestItem::k##Method: return f(kv::Method());
    KVD_KV_OPERATIONS(KVD_ROW)
#undef KVD_ROW
    case RequestItem::kSealed:  // whoever reads the stream opens it
    case RequestItem::REQUEST_NOT_SET: break;
  }
  return decltype(f(kv::Get()))();
}

struct KvOperation {
  const char* name = nullptr;  // null: this case of an item is no operation
  KvKind kind = KvKind::kWrites;
};

#define KVD_ROW(name, Method, request, response, kind) RequestItem::k##Method,
// One more than the highest case of an item.
inline constexpr size_t kRequestCases =
    static_cast<size_t>(std::max({KVD_KV_OPERATIONS(KVD_ROW) RequestItem::kSealed})) + 1;
#undef KVD_ROW

// The rows by RequestItem::request_case().
inline constexpr auto kKvOperations = [] {
  std::array<KvOperation, kRequestCases> rows{};
#define KVD_ROW(name, Method, request, response, kind) \
  rows[RequestItem::k##Method] = {name, KvKind::kind};
  KVD_KV_OPERATIONS(KVD_ROW)
#undef KVD_ROW
  return rows;
}();

}  // namespace kvd
