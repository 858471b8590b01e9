// One request to /kv, as a sequence of gRPC calls that ends in a response. An exchange does no I/O:
// KvTask makes its calls.
#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "server/http/http_message.h"

namespace kvd::console {

// The messages belong to the exchange.
struct KvCall {
  const char* route;  // SERVICE/METHOD
  const google::protobuf::Message* request;
  google::protobuf::Message* response;  // receives each response in turn
  std::chrono::milliseconds delay{0};
};

struct KvFailure {
  absl::Status status;
  int code = 0;  // of HTTP; 0: it follows from `status`
  service::HttpFields fields = {};
};

using KvStep = std::variant<KvCall, service::HttpResponse, KvFailure>;

class KvExchange {
 public:
  virtual ~KvExchange() = default;

  virtual KvCall Begin() = 0;
  // After each response. Returns false to treat the call as successful without reading the rest.
  virtual bool OnResponse() { return true; }
  // One of these follows each call.
  virtual KvStep OnSuccess() = 0;
  virtual KvStep OnError(const absl::Status& error) { return KvFailure{error}; }
};

using KvExchangePtr = std::unique_ptr<KvExchange>;

}  // namespace kvd::console
