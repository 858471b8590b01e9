// What is the same for the requests, and for the responses, of all operations. Pure and
// thread-safe.
#pragma once

#include <string>

#include "proto/items/kv_operations.h"

namespace kvd {

// Null if the item holds no request, or a sealed one.
const v1::RequestHeader* HeaderOf(const RequestItem& item);
v1::RequestHeader* MutableHeaderOf(RequestItem* item);
// Null if the item holds an error.
const v1::ResponseHeader* HeaderOf(const ResponseItem& item);
v1::ResponseHeader* MutableHeaderOf(ResponseItem* item);

// Whether the request changes nothing. Requires: the item holds a request.
inline bool IsRead(const RequestItem& item) {
  return Reads(kKvOperations[item.request_case()].kind);
}
// The key that says which group gets the request: the first key that it names, or the bound of the
// range at which it begins. Empty if it names none.
const std::string& RoutingKey(const RequestItem& item);
// The default options if the request has none.
const v1::ReadOptions& ReadOptionsOf(const RequestItem& item);
// Whether it is an operation on a lock, a queue or a collection.
bool IsRecipe(const RequestItem& item);
// The default options, or null, if the request's operation cannot wait.
const v1::WaitOptions& WaitOf(const RequestItem& item);
v1::WaitOptions* MutableWaitOf(RequestItem* item);
// Whether the response is one that the request's operation has. False for an error.
bool Answers(const RequestItem& request, const ResponseItem& response);

}  // namespace kvd
