#include "proto/items/items.h"

#include "proto/types/etcd_keyspace.h"
#include "proto/types/own_keys.h"

namespace kvd {
namespace {

const std::string& NoKey() {
  static const std::string none;
  return none;
}

const std::string& FirstKey(const v1::MultiGetRequest& request) {
  return request.keys().empty() ? NoKey() : request.keys(0);
}

const std::string& FirstKey(const v1::ScanRequest& request) {
  return request.reverse() ? request.range().end() : request.range().start();
}

const std::string& FirstKey(const v1::BatchRequest& request) {
  if (!request.operations().empty()) return request.operations(0).key();
  return request.otherwise().empty() ? NoKey() : request.otherwise(0).key();
}

// Their records are together, in the stores' own keys.
const std::string& FirstKey(const v1::LeaseRequest&) { return OwnKeysStart(); }

const std::string& OrDefaultKeyspace(const std::string& prefix) {
  static const std::string default_prefix(kEtcdPrefix);
  return prefix.empty() ? default_prefix : prefix;
}
const std::string& FirstKey(const v1::EtcdWriteRequest& r) { return OrDefaultKeyspace(r.prefix()); }
const std::string& FirstKey(const v1::EtcdReadRequest& r) { return OrDefaultKeyspace(r.prefix()); }

// Any other request has one key, a name, a range, or a start.
template <class Request>
const std::string& FirstKey(const Request& request) {
  if constexpr (requires { request.key(); }) {
    return request.key();
  } else if constexpr (kv::RecipeRequest<Request>) {
    return request.name();
  } else if constexpr (requires { request.range(); }) {
    return request.range().start();
  } else {
    return request.start();
  }
}

}  // namespace

const v1::RequestHeader* HeaderOf(const RequestItem& item) {
  return WithOperation(item, [&](auto operation) { return &operation.RequestOf(item).header(); });
}

v1::RequestHeader* MutableHeaderOf(RequestItem* item) {
  return WithOperation(
      *item, [&](auto operation) { return operation.MutableRequestOf(item)->mutable_header(); });
}

// A response that several operations have is looked for once for each of them.
const v1::ResponseHeader* HeaderOf(const ResponseItem& item) {
#define KVD_HEADER(name, Method, request, response, kind) \
  if (item.has_##response()) return &item.response().header();
  KVD_KV_OPERATIONS(KVD_HEADER)
#undef KVD_HEADER
  return nullptr;
}

v1::ResponseHeader* MutableHeaderOf(ResponseItem* item) {
#define KVD_HEADER(name, Method, request, response, kind) \
  if (item->has_##response()) return item->mutable_##response()->mutable_header();
  KVD_KV_OPERATIONS(KVD_HEADER)
#undef KVD_HEADER
  return nullptr;
}

const std::string& RoutingKey(const RequestItem& item) {
  const std::string* key = WithOperation(item, [&](auto operation) {
    const auto& request = operation.RequestOf(item);
    // As shard::Command::PrimaryKey: that key's group coordinates a write over several groups.
    if constexpr (requires { request.conditions(); }) {
      if (!request.conditions().empty()) return &request.conditions(0).key();
    }
    return &FirstKey(request);
  });
  return key != nullptr ? *key : NoKey();
}

const v1::ReadOptions& ReadOptionsOf(const RequestItem& item) {
  const v1::ReadOptions* read = WithOperation(item, [&](auto operation) -> const v1::ReadOptions* {
    const auto& request = operation.RequestOf(item);
    if constexpr (requires { request.read(); }) return &request.read();
    return nullptr;
  });
  return read != nullptr ? *read : v1::ReadOptions::default_instance();
}

bool IsRecipe(const RequestItem& item) {
  return WithOperation(item, [](auto operation) {
    return kv::RecipeRequest<typename decltype(operation)::Request>;
  });
}

const v1::WaitOptions& WaitOf(const RequestItem& item) {
  const v1::WaitOptions* wait = WithOperation(item, [&](auto operation) -> const v1::WaitOptions* {
    const auto& request = operation.RequestOf(item);
    if constexpr (requires { request.wait(); }) return &request.wait();
    return nullptr;
  });
  return wait != nullptr ? *wait : v1::WaitOptions::default_instance();
}

v1::WaitOptions* MutableWaitOf(RequestItem* item) {
  return WithOperation(*item, [&](auto operation) -> v1::WaitOptions* {
    auto* request = operation.MutableRequestOf(item);
    if constexpr (requires { request->wait(); }) return request->mutable_wait();
    return nullptr;
  });
}

bool Answers(const RequestItem& request, const ResponseItem& response) {
  return WithOperation(request, [&](auto operation) { return operation.HasResponse(response); });
}

}  // namespace kvd
