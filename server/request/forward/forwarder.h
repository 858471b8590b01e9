// Carries a request to another store: over gRPC, or over the simulator's network.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "proto/items/items.h"

namespace kvd::service {

class Forwarder {
 public:
  using Callback = std::function<void(absl::StatusOr<ResponseItem>)>;

  virtual ~Forwarder() = default;
  // Calls back once. UNAVAILABLE only if the request was certainly not executed.
  virtual void Forward(const std::string& address, RequestItem item, Callback done) = 0;
};

}  // namespace kvd::service
